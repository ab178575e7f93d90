"""What the pages say about a run that only a later release can read."""

from functools import partial

import pytest
from lives import as_main, engine_of, outsider, process, waits
from ui_clients import mounted

from effactor import free_wait_for_signal
from effactor_interpreters.durable.pages.actions import VERBS, read_previews
from effactor_interpreters.durable.pages.causes import read_causes
from effactor_interpreters.storage.transactions import execute

pytestmark = pytest.mark.process

main = as_main(free_wait_for_signal("go"))


@pytest.mark.parametrize("state", ["running", "stuck"])
async def test_only_cancel_is_offered_and_the_rest_names_the_format(where: str, state: str) -> None:
    async with process(main, path=where) as durable:
        await durable.start(main(), id="new")
        await waits(durable, "new", "signal 'go'")
    async with outsider(path=where) as durable:
        update = partial(execute, "UPDATE effactor_runs SET format = 99, state = $1", state)
        await engine_of(durable).database.write(update)
    async with process(main, path=where) as durable, mounted(durable) as web:
        for path in "./", "run?id=new", "terminate?id=new":
            text = (await web.get(path)).text
            assert "has format 99" in text
            assert "healthy" not in text  # the later release may have found it stuck
        database = engine_of(durable).database
        [group] = await read_causes(database, "")
        for verb in VERBS:
            [preview] = await read_previews(database, verb, group.runs)
            if verb == "cancel":
                assert preview.waits_for_worker
            else:
                assert "has format 99" in preview.refusal
