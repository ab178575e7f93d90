"""`Encoding`: how a system encodes the values that it stores or sends to other processes."""

from collections.abc import Mapping
from functools import cached_property
from typing import TYPE_CHECKING

from effactor._internal.arguments import check_type
from effactor._internal.module_names import ScriptChoice
from effactor.topics._codecs import Codec
from effactor.topics._renames import NO_RENAMES, Renames
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.storage.values import Values


def encoding_of(system: System) -> Encoding:
    return system.parts.get(Encoding)


class Encoding(Part):
    """Holds an actor system's `codec` and `renames` settings.

    Attributes:
        codec: The codec for topics and messages, with the renames applied.
        renames: The former names of classes and fields.
        script: Which copy of the script the system works with, if the script is also imported.
    """

    def __init__(self, codec: Codec | None, renames: Mapping[str, object] | None) -> None:
        example = "a Codec, such as Codec().with_(Money, encode=str, decode=Money)"
        check_type("ActorSystem", "codec", codec, Codec | None, example)
        self.codec: Codec = codec or Codec()
        self.renames: Renames = NO_RENAMES
        self.script: ScriptChoice = ScriptChoice()
        self.script.on_system_created()
        if renames is not None:
            # That package is slow to import, so only a system with renames pays for it.
            from effactor_interpreters.storage.values.checked_renames import checked_renames

            self.renames = checked_renames("ActorSystem", renames)
            self.codec = self.codec._with_renames(self.renames)

    @cached_property
    def values(self) -> Values:
        """The serializer for stores. It is created lazily, because its module is slow to import."""
        from effactor_interpreters.storage import values

        return values.Values(self.renames, conversions=self.codec._conversions, script=self.script)

    @cached_property
    def values_of_actors(self) -> Values:
        """The serializer for the states, replies and outboxes of persistent actors."""
        return self.values

    def share_with_actors(self, shared: Mapping[str, object]) -> None:
        """Let persistent actors store the objects in `Durable(shared=...)` by name, as runs do.

        Builtin values stay data. Python reuses one object for equal string literals, so a state
        could come to depend on `shared=` by accident, and it outlives every run.
        """
        objects = {
            name: value for name, value in shared.items() if type(value).__module__ != "builtins"
        }
        if objects:
            self.values_of_actors = self.values_of_actors.with_shared(objects)
