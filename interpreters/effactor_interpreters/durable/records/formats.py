"""The formats of runs: which releases of effactor can read which run.

A run begins in `START_FORMAT`, and so does each `Again` and each round. The call in the start event
records that format, which decides its `RunRules`. Those never change while the journal lasts.

The engine also stores the oldest format that can read the run. That is the format of its start,
until the run writes an event that only a later release understands. So a run of format 6
gets format 7 once it waits for a message of `free_inbox`, gets one, or stores the ref of an inbox.
Any run gets format 8 once its journal or a signal holds a generic model, a member from an enum's
`_missing_`, a sentinel or a `frozendict`. In both cases, the run keeps its rules and its keys.

Version 0.1 cannot compare the arguments of a run of format 7 if they contain the message of an
`@actormethod`. So its repeated `start` of that run raises `ValueError`, and starts nothing.

docs/storage/upgrades.md has the formats of each version.

Invariants:

* A release reads each format from `FIRST_FORMAT` to `FORMAT`.
* Other modules choose a rule by `RunRules`, and never by the number of a format.
* A release leaves a run of a later format to other workers. It stores signals and cancellations for
  that run, and changes nothing else. It never reports the run as damaged or stuck.

Rejected:

* One number for the whole store. A rollback would then stop all runs.
* Recording the format when a call is encoded. A call can wait in the outbox, among the requests or
  for a round, and a worker of an earlier release may be the one that creates its run.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Final, override

from effactor._internal.errors import EffactorError
from effactor._internal.quoting import quoted
from effactor.actors._addresses import INBOX_SCHEME
from effactor.programs._signals import INBOX_SIGNAL
from effactor_interpreters.durable.records.events import JournalEvent, to_json
from effactor_interpreters.storage.schema import this_release
from effactor_interpreters.storage.values.class_names import GENERIC, UNLISTED

FIRST_FORMAT: Final = 6
"""The format of version 0.1. Its calls record no format."""

START_FORMAT: Final = 7
"""The format in which this release begins a run."""

FORMAT: Final = 8
"""The latest format that this release reads."""

_FORMATS_OF_KINDS: Final[dict[str, int]] = {}
"""Maps each event kind that is newer than `FIRST_FORMAT` to the format that introduced it."""

_FORMAT_OF_INBOXES: Final = 7
# How a reaction begins the name of a wait for a message, and how a value begins an inbox's ref.
_WAIT_FOR_MESSAGE: Final = to_json(f"signal {INBOX_SIGNAL}").removesuffix('"')
_REF_OF_INBOX: Final = f'"$ActorRef":"{INBOX_SCHEME}'

_FORMAT_OF_NEW_TAGS: Final = 8
# How a value begins that has one of the tags of that format. The search is quickest if it
# begins with the rarest character.
_NEW_TAG: Final = re.compile(rf'\$(?<=\{{"\$)(?:{GENERIC}|{UNLISTED}|sentinel"|frozendict")')


@dataclass(frozen=True, slots=True, kw_only=True)
class RunRules:
    """The rules in which formats differ. The defaults are those of a new run."""

    attempts_keep_keys: bool = True  # failed attempts and their jitters shift no later key
    permits_have_own_keys: bool = True  # a permit's key differs from that of the step after it
    streams_have_own_keys: bool = True  # the keys of a stream's steps do not depend on its forks
    cron_changes_keys: bool = True  # the keys after a `free_cron` contain its due time
    digests_name_owners: bool = True  # a digest has the class of each `@actormethod`
    oldest_signal_wins: bool = True  # in a race; otherwise the first branch wins
    stores_due_times: bool = True  # an incomplete list of timers still has the earliest ones
    hides_values_in_texts: bool = True  # no checkpoint was named by an error that quotes values
    checks_unreached_calls: bool = True  # a repeated step gets `UnreachedCalls`, not `FirstCalls`
    requires_checkpoint_store: bool = True  # on Temporal; otherwise its absence is only logged
    refuses_used_ids: bool = True  # a chosen id of a run or message, with another content
    refuses_too_large_calls: bool = True  # a branch or child that is too large to compare
    refuses_changed_arguments: bool = True  # a step that has changed them; otherwise it is logged
    refuses_early_cleanup: bool = True  # see `EarlyCleanup`
    refuses_unrun_transactions: bool = True  # a transaction's step that nothing will run


CURRENT_RULES: Final = RunRules()
_FIRST_RULES: Final = RunRules(**{rule.name: False for rule in fields(RunRules)})


def rules_of(run_format: int) -> RunRules:
    """Return the rules of a journal that has begun in *run_format*."""
    return CURRENT_RULES if run_format > FIRST_FORMAT else _FIRST_RULES


def format_of(events: Iterable[JournalEvent]) -> int:
    """Return the oldest format that can represent *events*. Engines store it with the run.

    If a release adds a field or a value that earlier releases must not ignore, add a check here.
    """
    needed = FIRST_FORMAT
    for event in events:
        needed = max(needed, _FORMATS_OF_KINDS.get(event.kind, FIRST_FORMAT))
        is_message = INBOX_SIGNAL in event.key
        if is_message or _WAIT_FOR_MESSAGE in event.reaction or _REF_OF_INBOX in event.body:
            needed = max(needed, _FORMAT_OF_INBOXES)
        # A reaction has the converted value of a signal, with escaped quotes.
        converted = event.reaction.replace('\\"', '"') if "$" in event.reaction else ""
        if _NEW_TAG.search(event.body + converted):
            needed = max(needed, _FORMAT_OF_NEW_TAGS)
    return needed


def format_of_value(text: str) -> int:
    """Return the oldest format whose releases can read the stored value *text*."""
    return _FORMAT_OF_NEW_TAGS if _NEW_TAG.search(text) else FIRST_FORMAT


class RunTooNew(EffactorError):
    """A later release of effactor has written a durable run, and this release cannot read it.

    Its data is intact, and a worker with the later release continues it. With this release:

    * `signal` and `cancel` work as usual, and `start` with the run's id starts nothing.
    * Listings of runs give the reason why the run cannot be read. Its web page shows only that
      reason, so send a signal with `effactor runs signal`.
    * `check` reports that it cannot check the run, so `effactor runs check` has exit status 1.
    * `prune` skips the run, and keeps the records of its transactions while it is unfinished.
    * Each other call for the run raises this error.

    If no worker has the later release, the gauge ``effactor.runs.due.age`` grows on SQLite and
    Postgres once the run is due. The gauge ``effactor.runs.without_worker`` does not count the run
    while a worker of either release is alive for its workflow.

    On Temporal, a worker of this release hands the work of such a run back to Temporal. Those
    attempts do not count for `retry`, but timeouts keep running.

    Attributes:
        run: The id of the run.
        format: The oldest format that can read the run.
    """

    def __init__(self, run: str, format: int) -> None:  # noqa: A002 - the name of the attribute
        super().__init__(run, format)
        self.run = run
        self.format = format

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.run)} {needs_later_release(self.format)}"


def needs_later_release(stored_format: int) -> str:
    """Explain why this release cannot read a run.

    The result is a sentence fragment, to be placed after a subject such as "the run 'x'".
    """
    return (
        f"has format {stored_format}, and {this_release()} reads formats up to "
        f"{FORMAT}; its data is intact, but needs a later release of effactor"
    )
