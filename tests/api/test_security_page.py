"""Each promise of SECURITY.md has a test.

After you add or change a sentence of that page, put a phrase of it into `PROMISES`, with the tests
that fail if the promise breaks. If the sentence only warns or advises, put a phrase into
`WITHOUT_PROMISE`.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]

AGENTS = "agents/test_pydantic_ai.py"
COMMAND = "durable/pages/test_command.py"
FLOWS = "flow/test_serialization.py"
FORGED = "storage/test_values_forged.py"
LEVELS = "api/test_stable_api.py"
LIMITS = "durable/test_input_limits.py"
MARKED = "durable/test_marked_secrets.py"
MESSAGES = "storage/test_released_messages.py"
NEXT_RELEASE = "durable/test_next_release.py"
PAGES = "durable/pages/test_security.py"
REDIS = "redis_mailboxes/test_live_and_simulated.py"
RELEASED = "durable/test_released_stores.py"
ROLES = "storage/test_hostile_roles.py"
ROLLBACKS = "durable/test_releases_on_temporal.py"
SECRETS = "storage/test_values_secrets.py"
SEEDS = "durable/test_secret_seeds.py"
STORAGE = "durable/test_storage_of_runs.py"
TEMPORAL = "durable/test_security_on_temporal.py"
STRANGER = f"{SEEDS}::test_whoever_knows_an_id_reads_the_name_of_an_approval_and_sends_it"

PROMISES: dict[str, list[str]] = {
    "The names in the reference are public": [
        "api/test_public_names.py::test_a_public_module_shows_its_public_names",
    ],
    "Each has one of two levels": [
        f"{LEVELS}::test_each_public_module_has_one_level",
        f"{LEVELS}::test_the_index_of_the_reference_gives_each_module_its_level",
        "docs/test_pages.py::test_the_reference_marks_what_is_provisional",
    ],
    "Stable are programs": [
        f"{LEVELS}::test_the_stable_names_and_signatures_are_those_of_the_list",
    ],
    "Stored data outlives releases": [f"{RELEASED}::test_no_stored_name_has_changed"],
    "continues the durable runs of every earlier release": [
        f"{RELEASED}::test_a_service_continues_on_sqlite",
        f"{RELEASED}::test_a_service_continues_on_postgres",
        f"{RELEASED}::test_the_workflow_fits_the_histories_of_temporal",
    ],
    "It also reads their persistent actors": [
        f"{RELEASED}::test_each_kind_of_record_is_in_a_journal",
        f"{MESSAGES}::test_the_records_of_kafka_are_read",
        f"{MESSAGES}::test_the_entries_of_redis_are_read",
        f"{MESSAGES}::test_tables_and_joins_are_restored",
    ],
    "Two neighboring releases can run side by side": [
        f"{NEXT_RELEASE}::test_each_run_fits_the_previous_release_or_is_too_new_for_it",
        f"{ROLLBACKS}::test_a_rollback_holds_up_only_the_runs_that_have_used_something_new",
    ],
    "keeps what it cannot read, and says so": [
        f"{RELEASED}::test_an_actor_keeps_what_it_cannot_read",
        f"{RELEASED}::test_an_outbox_of_a_later_release_is_delivered_or_kept",
        f"{MESSAGES}::test_a_changelog_of_a_later_format_is_left_alone",
        "durable/test_run_formats.py::test_no_worker_and_no_prune_changes_the_row_of_such_a_run",
    ],
    "a private pair of sockets, and open no port": [
        "hosts/test_processes.py::test_neither_a_host_nor_its_home_opens_a_port",
    ],
    "imports and executes nothing when it reads": [
        f"{FLOWS}::test_reading_imports_and_evaluates_nothing",
        "flow/test_strange_texts.py::test_reading_calls_nothing_that_the_registry_names",
        "simulation/test_tokens.py::test_no_text_in_a_token_is_imported_or_evaluated",
        f"{FORGED}::test_a_forged_value_is_undecodable",
        "topics/test_codecs.py::test_a_message_names_no_module_to_import_and_no_undeclared_class",
    ],
    "have limits, which are checked before anything is stored": [
        f"{LIMITS}::test_a_call_refuses_bad_input_and_stores_nothing",
        f"{LIMITS}::test_a_constructor_refuses_bad_input",
    ],
    "as a registry exposes all its functions": [
        f"{FLOWS}::test_a_module_gives_what_its_all_names_and_nothing_else",
        f"{FLOWS}::test_a_module_without_all_gives_its_private_names_too",
    ],
    "can make a test fail, but cannot run other code": [
        "simulation/test_tokens.py::test_no_text_in_a_token_is_imported_or_evaluated",
        "testing/test_plugin.py::test_what_is_no_token_is_told_and_does_not_stop_the_test",
    ],
    "A `ModelAgent` calls no tools": [
        "agents/test_langchain_models.py::test_an_answer_that_is_not_whole_is_a_failure",
    ],
    "the model can call each tool that you gave it": [
        f"{AGENTS}::test_tools_get_their_deps_and_the_output_has_its_type",
    ],
    "decoded only to the types that you declare": [
        "topics/test_codecs.py::test_a_message_names_no_module_to_import_and_no_undeclared_class",
        "topics/test_plain_json.py::test_forged_data_is_a_value_of_a_declared_type_or_undecodable",
        f"{REDIS}::test_an_undeclared_error_arrives_as_its_built_in_base_and_stash_is_refused",
    ],
    "effactor checks no caller": [STRANGER],
    "any run whose id your code gives it": [STRANGER],
    "A UUID is displayed like any other value": [STRANGER],
    "If it is the name of a signal": [STRANGER],
    "displayed as it was sent": [
        f"{MARKED}::test_only_a_signal_that_is_sent_as_plain_json_is_displayed_as_it_was_sent",
    ],
    "never displays these fields": [
        f"{SECRETS}::test_a_hidden_field_is_stored_but_in_no_text",
        f"{STORAGE}::test_a_hidden_field_is_in_no_text_of_a_run",
        f"{PAGES}::test_hidden_fields_stay_hidden",
        f"{MARKED}::test_no_view_of_durable_runs_shows_a_secret",
        f"{MARKED}::test_no_view_of_runs_on_a_server_shows_a_secret",
    ],
    "nor the arguments of a `partial`": [
        f"{MARKED}::test_the_settings_in_the_factory_of_an_actor_are_not_shown",
        f"{MARKED}::test_no_view_of_durable_runs_shows_a_secret",
        f"{MARKED}::test_no_drawing_of_a_flow_and_no_pool_shows_the_settings_in_a_factory",
        f"{MARKED}::test_a_virtual_actor_shows_no_settings_of_its_factory",
    ],
    "factory is shown only by its name": [
        f"{MARKED}::test_the_settings_in_the_factory_of_an_actor_are_not_shown",
    ],
    "give its secrets `repr=False`": [
        f"{MARKED}::test_a_stored_callable_object_is_displayed_without_its_hidden_fields",
    ],
    "the logger `temporalio`": [
        f"{MARKED}::test_on_temporal_no_log_has_the_api_key_and_only_the_debug_log_of_the_sdk_has_values",
    ],
    "convert the JSON to that type before you send it": [
        f"{MARKED}::test_only_a_signal_that_is_sent_as_plain_json_is_displayed_as_it_was_sent",
    ],
    "except for a private one that holds a field": [
        f"{MARKED}::test_the_connection_in_the_error_of_a_driver_is_not_stored",
        f"{MARKED}::test_only_a_private_attribute_with_a_password_is_left_out_of_a_stored_exception",
    ],
    "only its name is stored and shown": [
        f"{STORAGE}::test_nothing_of_a_shared_object_but_its_name_is_stored_or_shown",
        f"{MARKED}::test_a_persistent_actor_stores_only_the_name_of_a_shared_object",
    ],
    "can be read only by their owner": ["storage/test_sqlite_store.py::test_new_files_are_private"],
    "decides what your programs see": [
        f"{STORAGE}::test_whoever_writes_the_file_decides_what_a_program_sees",
    ],
    "cannot start a function that is not among the `programs`": [
        f"{STORAGE}::test_whoever_writes_the_file_can_start_only_the_programs_and_names_no_step",
    ],
    "calls no function of `shared=`": [
        f"{FORGED}::test_no_forgery_touches_a_shared_object_or_raises_another_error",
    ],
    "which runs its default factories": [
        f"{FORGED}::test_a_forged_value_can_run_a_default_factory_and_a_registered_decode",
    ],
    "can do the same, on all replicas": [
        f"{STORAGE}::test_whoever_writes_the_tables_of_postgres_can_do_the_same_and_no_more",
    ],
    "never displays the password": [
        "storage/test_postgres.py::test_a_store_is_named_by_its_hosts_and_its_database",
        "storage/test_postgres.py::test_a_malformed_url_is_refused_without_being_shown",
        "cli/test_runs.py::test_no_command_creates_tables_or_shows_the_password",
        f"{COMMAND}::test_a_database_that_is_away_is_named_without_its_password",
    ],
    "forge outcomes and permits": [
        f"{TEMPORAL}::test_an_outcome_can_be_forged",
        f"{TEMPORAL}::test_a_permit_can_be_forged",
    ],
    "names something that your programs use": [
        f"{TEMPORAL}::test_a_forged_step_can_call_what_the_programs_use",
    ],
    "cannot name anything else": [
        f"{TEMPORAL}::test_a_forged_step_cannot_name_anything_else",
        f"{TEMPORAL}::test_a_forged_step_cannot_have_the_key_of_another_workflow",
    ],
    "is set aside, and a foreign workflow is stuck": [
        f"{TEMPORAL}::test_foreign_signals_that_cannot_be_decoded_are_set_aside",
        f"{TEMPORAL}::test_a_foreign_workflow_is_stuck",
    ],
    "With a payload codec": [
        f"{TEMPORAL}::test_with_a_codec_no_argument_result_step_or_failure_is_plain",
        f"{TEMPORAL}::test_a_codec_hides_children_limits_progress_and_keys_also_without_a_cache",
    ],
    "listens only on 127.0.0.1": [
        f"{COMMAND}::test_it_listens_only_on_loopback",
        f"{COMMAND}::test_another_host_is_refused_also_with_the_token",
        f"{COMMAND}::test_nothing_is_shown_without_the_token",
        f"{COMMAND}::test_the_token_becomes_an_http_only_cookie",
    ],
    "guarded only by its `allow`": [
        f"{PAGES}::test_who_is_refused_sees_nothing",
        f"{PAGES}::test_who_may_only_view_gets_no_button_and_no_action",
    ],
    "same-origin POSTs, and are logged": [
        f"{PAGES}::test_no_action_comes_from_another_origin",
        f"{PAGES}::test_no_get_writes",
        f"{PAGES}::test_an_action_is_logged_with_its_user_and_without_its_value",
        f"{PAGES}::test_each_verb_is_logged",
    ],
    "runs no script, loads nothing from other hosts": [
        f"{PAGES}::test_each_answer_forbids_scripts_other_hosts_and_framing",
        f"{PAGES}::test_hostile_text_stays_text",
    ],
    "`free_uuid` cannot be predicted": [
        f"{SEEDS}::test_runs_with_equal_ids_and_keys_draw_other_values",
        f"{SEEDS}::test_in_a_simulation_the_draws_of_all_runs_follow_from_its_seed",
    ],
    "gets it from the operating system": [
        f"{SEEDS}::test_a_live_uuid_does_not_follow_from_the_state_of_the_random_numbers",
    ],
    "a secret of 128 bits": [
        f"{SEEDS}::test_nothing_shows_a_part_of_the_secret_of_a_run",
        f"{SEEDS}::test_an_unreadable_start_does_not_show_the_secret_of_its_run",
    ],
    "also holds for children, rounds": [
        f"{SEEDS}::test_runs_with_equal_ids_and_keys_draw_other_values",
        f"{SEEDS}::test_on_temporal_runs_with_equal_ids_and_keys_draw_other_values",
    ],
    "unless you use a payload codec": [
        f"{TEMPORAL}::test_with_a_codec_no_argument_result_step_or_failure_is_plain",
    ],
    "only in `pg_catalog`": [
        f"{ROLES}::test_the_printed_sql_runs_no_planted_code_in_psql",
        f"{ROLES}::test_our_own_migration_runs_no_planted_code",
    ],
    "they leave that setting as it was": [
        f"{ROLES}::test_the_printed_sql_runs_no_planted_code_behind_pgbouncer",
        f"{ROLES}::test_the_printed_sql_leaves_the_search_path_of_a_migration_tool",
    ],
    "have a trigger, a rule or other code": [
        f"{ROLES}::test_the_printed_sql_refuses_a_table_with_code",
    ],
    "The script needs no superuser": [
        f"{ROLES}::test_the_printed_sql_needs_no_superuser",
    ],
}

WITHOUT_PROMISE = (
    # What the maintainers do, which no test of one release can show.
    "only the newest release gets fixes",
    "removed or broken only after at least one minor release",
    # Warnings.
    "Provisional are agents",
    "their API may change in a minor release",
    "Everything else can change",
    "A replay token is only promised",
    "imports the modules that you name",
    "not a sandbox",
    "Programs and refs can be pickled",
    "exchange pickles with their home",
    "one zone of trust",
    "Ray listens on every interface",
    "Whoever can use the cluster",
    "calls the functions of your registry",
    "can contain instructions for the next model",
    "Stored data is not encrypted",
    "all that its code can do with such values",
    "So can each process that has the URL",
    "Browsers send that cookie to all ports",
    "`redact` does not change ids",
    "pydantic's errors repeat their input",
    "stores a string or another builtin value itself",
    "idempotency keys are public",
    "stored with the run's arguments",
    "can compute the run's UUIDs",
    "anybody who can read the database",
    "`free_random` is no source of secrets",
    "could still add such code",
    "use the `search_path` of their connection",
    # Advice.
    "So put no secret into them",
    "Build an id from a prefix",
    "An approval must still check its caller",
    "let another role own them",
    "Read this page before",
    "has the details",
    "Never load a pickle",
    "so use a private network",
    "Limit their size",
    "So create a `Registry`",
    "declare lists instead of",
    "The text of an exception is your responsibility",
    "Use a role and a schema for each service",
    "Open a private security advisory",
    "Say what an attacker can do",
)


def sentences_of_the_page() -> list[str]:
    text = (TESTS.parent / "SECURITY.md").read_text(encoding="utf-8")
    text = re.sub(r"(?m)^#.*|^\*\*[^*.]{1,20}\.\*\*|^- ", "", text)  # headings and bullets
    text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", text)  # the targets of links
    return re.split(r"(?<=\.) ", " ".join(text.replace("**", "").split()))


SENTENCES = sentences_of_the_page()
PHRASES = (*PROMISES, *WITHOUT_PROMISE)


def test_each_sentence_is_listed() -> None:
    assert [each for each in SENTENCES if not any(phrase in each for phrase in PHRASES)] == []


def test_each_listed_phrase_is_on_the_page() -> None:
    assert [phrase for phrase in PHRASES if not any(phrase in each for each in SENTENCES)] == []


@pytest.mark.parametrize("phrase", PROMISES)
def test_the_tests_of_a_promise_exist(phrase: str) -> None:
    assert PROMISES[phrase]
    for test in PROMISES[phrase]:
        file, name = test.split("::")
        assert f"def {name}(" in (TESTS / file).read_text(encoding="utf-8"), test
