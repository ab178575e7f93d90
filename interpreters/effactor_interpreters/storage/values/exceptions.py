"""Encodes and decodes exceptions. A part that cannot be stored is replaced by `Omitted`.

Besides the keys that `objects` describes, an exception's JSON object has these:

- `"!args"`: the arguments. A group has `"!message"` and `"!exceptions"`.
- `"=name"`: an attribute that is also an argument, stored as the argument's index. Without this,
  each `HandlerFailed` around an error would triple its size.
- `"!cause"`: the cause, or the index of the argument that is the cause. `"!notes"`: the notes.
- `"!text"`: the text, if `__str__` needs a part that was omitted.
- `"!class"`: what a substitute needs if the class's module is not loaded: the `"bases"`; the
  `"fields"`, each as `[name, is hidden, is compared]`; and the `"str"` and the `"repr"`, unless a
  builtin class makes them from builtin values. A builtin exception, or one of effactor, has no such
  key.
- `"!unnamed"`: the bases and the text, if no module has the class: see `exception_classes`.
- `"!validation"`: the settings, the errors and a summary of pydantic's `ValidationError`.
"""

import re
import traceback
from collections.abc import Sequence
from types import WrapperDescriptorType
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._internal.attributes import members_of
from effactor._internal.declared import NO_DEFAULT, DeclaredField, declared_fields
from effactor._internal.exception_parts import (
    ExceptionParts,
    StoredText,
    fill_in,
    has_credentials,
    is_private_connection,
    put_together,
    take_apart,
)
from effactor._internal.quoting import (
    class_of,
    error_text,
    quoted,
    showing_text,
    text_of,
    without_addresses,
)
from effactor._internal.sizes import why_too_large
from effactor_interpreters.storage.values import exception_classes, models
from effactor_interpreters.storage.values.class_names import (
    declared_name,
    is_always_found,
    is_loaded,
    names_in,
)
from effactor_interpreters.storage.values.display import text_of_data
from effactor_interpreters.storage.values.exception_classes import (
    STORED_REPR,
    STORED_VALIDATION,
    StoredClass,
)
from effactor_interpreters.storage.values.forms import SENTINEL_FORM
from effactor_interpreters.storage.values.layouts import Layout, layout_of
from effactor_interpreters.storage.values.objects import (
    checked_attribute,
    fill_in_defaults,
    read_attributes,
)
from effactor_interpreters.storage.values.omitted import (
    Omission,
    Omitted,
    OmittedError,
    UnloadedPart,
)
from effactor_interpreters.storage.values.refusal import (
    MissingClass,
    RefusedPart,
    expect,
    expect_dict,
    expect_list,
)

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader
    from effactor_interpreters.storage.values.writing import ValueWriter

_LIBRARY_MODULE: Final = re.compile(r"(effactor(_interpreters)?|asyncio|concurrent)(\.|$)")
_RAISED_AT: Final = "Raised at (most recent call last):"
_NOTED_FRAMES: Final = 5
_LONGEST_TEXT: Final = 10_000  # the maximum length of a stored exception message or note


@final
class ExceptionWriter:
    """Encodes one exception as JSON data."""

    def __init__(self, error: BaseException, layout: Layout, writer: ValueWriter) -> None:
        self._error = error
        self._parts = take_apart(error)
        self._original = exception_classes.original_of(self._parts.cls)
        self._layout = layout
        self._writer = writer
        self._state: dict[str, object] = {}
        self._argument_indices = {id(argument): index for index, argument in enumerate(error.args)}

    def write(self) -> dict[str, object]:
        """Return the exception as JSON data."""
        cls = self._parts.cls
        name = self._stored_name()
        omitted_before = self._writer.omitted_count
        self._write_arguments()
        self._write_attributes(is_named=name is not None)
        self._write_cause_and_notes()
        if name is None:
            name = declared_name(cls)
            exception_classes.remember_unnamed(cls)
            bases = self._bases(with_mixins=False)
            self._state["!unnamed"] = self._writer.write([bases, _text(self._error)])
        elif not is_always_found(name):
            self._write_class()
        data: dict[str, object] = {f"${name}": self._state}
        has_omissions = self._writer.omitted_count > omitted_before
        if models.is_validation_error(cls):
            self._write_validation(self._error)
        elif STORED_VALIDATION in vars(self._error):
            self._state["!validation"] = vars(self._error)[STORED_VALIDATION]
        elif has_omissions or isinstance(self._error, StoredText):
            # Read the data back, to see whether the exception's message survives. Compare the texts
            # with values, because a placeholder has the repr of its part, but a shorter outline.
            restored = cast("BaseException", self._writer.reader.read(data))
            with showing_text():
                is_lost = _text(restored) != _text(self._error)
            if is_lost:
                self._state["!text"] = self._writer.write(_text(self._error))
        return data

    def _stored_name(self) -> str | None:
        if self._original is None:
            return self._writer.vocabulary.classes.stored_name(self._parts.cls)
        return self._original.name if self._original.is_named else None

    def _bases(self, *, with_mixins: bool) -> list[object]:
        classes = self._writer.vocabulary.classes
        bases = exception_classes.bases_of(self._parts.cls, classes, with_mixins=with_mixins)
        return exception_classes.write_bases(bases)

    def _write_class(self) -> None:
        description: dict[str, object] = {"bases": self._bases(with_mixins=True)}
        fields = declared_fields(class_of(self._error))
        if fields is not None:
            description["fields"] = [
                [field.name, field.is_hidden, field.is_compared] for field in fields
            ]
        # A placeholder for an argument would change the texts that a builtin class makes.
        has_objects = any(map(_object_in, expect_list(self._state.get("!args", []))))
        if has_objects or not _has_builtin_method(self._error, "__str__"):
            description["str"] = _text(self._error)
        if has_objects or not _has_builtin_method(self._error, "__repr__"):
            description["repr"] = quoted(self._error, _LONGEST_TEXT)
        self._state["!class"] = self._writer.write(description)

    def _is_default(self, name: str, data: object) -> bool:
        if self._original is None:
            return self._writer.is_default(self._layout, name, data)
        return name in self._original.defaulted

    def _write_arguments(self) -> None:
        if issubclass(self._parts.cls, BaseExceptionGroup):
            message, members = cast("tuple[str, list[BaseException]]", self._parts.arguments)
            self._state["!message"] = self._part(message, "message")
            self._state["!exceptions"] = [self._exception(member) for member in members]
            self._argument_indices.clear()
            return
        # If any field is hidden, hide all of `args`. A dataclass exception has its field values
        # there too.
        is_hidden = any(field.is_hidden for field in self._layout.fields.values())
        self._state["!args"] = [
            self._part(argument, f"args[{index}]", is_hidden=is_hidden)
            for index, argument in enumerate(self._parts.arguments)
        ]

    def _write_attributes(self, *, is_named: bool) -> None:
        attributes = dict(self._parts.attributes)
        for name, field in self._layout.fields.items():
            content = attributes.pop(name, NO_DEFAULT)
            data = self._part(content, name, is_hidden=field.is_hidden)
            # If the exception's class cannot be found by name, decoding may use a substitute class
            # that declares no fields. So store the field as a plain attribute.
            if not is_named:
                self._state[f".{name}"] = data
            elif self._is_default(name, data):
                self._state[f"?{name}"] = data
            else:
                self._state[name] = data
        for name, content in attributes.items():
            if id(content) in self._argument_indices:
                self._state[f"={name}"] = self._argument_indices[id(content)]
            elif is_private_connection(name, content):
                self._state[f".{name}"] = self._omitted(content, name, is_hidden=True)
            else:
                self._state[f".{name}"] = self._part(content, name)

    def _write_cause_and_notes(self) -> None:
        cause = self._parts.cause
        if cause is not None:
            index = self._argument_indices.get(id(cause))
            self._state["!cause"] = self._exception(cause) if index is None else index
        notes = list(self._parts.notes)
        if self._error is self._writer.defect:
            notes += _where_raised(self._error)
        if notes:
            shared = self._writer.vocabulary.shared
            texts = [shared.replaced_in(note)[:_LONGEST_TEXT] for note in notes]
            self._state["!notes"] = self._writer.write(texts)

    def _write_validation(self, error: Any) -> None:
        """Write a `ValidationError`. It is typed as `Any`, because pydantic is optional."""
        title, _lines, input_type, hide_input = error.__reduce__()[1]
        lines = error.errors()
        summary = "; ".join(_summary_of(line) for line in lines)
        self._state["!validation"] = [
            self._writer.write([title, input_type, hide_input]),
            [self._validation_line(line) for line in lines],
            self._writer.write(f"{title}: {summary}"[:_LONGEST_TEXT]),
        ]

    def _validation_line(self, line: dict[str, Any]) -> object:
        def write_or_omit(part: object, path: str) -> object:
            data = self._writer.try_to_write(part, self._writer.reader.for_user_code)
            if data is NO_DEFAULT:
                return self._omitted(part, path, is_hidden=False)
            return data

        data = {
            key: write_or_omit(part, f"errors()[{key!r}]")
            for key, part in line.items()
            if key != "ctx"
        }
        if "ctx" in line:
            data["ctx"] = {
                key: write_or_omit(part, "errors()['ctx']") for key, part in line["ctx"].items()
            }
        return data

    def _part(self, part: object, path: str, *, is_hidden: bool = False) -> object:
        """Encode an argument or attribute, or a placeholder if it cannot be stored."""
        if self._original is not None and self._original.is_named and _is_unloaded(part):
            # `try_to_write` would omit this part, which only a substitute can read back.
            return self._writer.write(part)
        shared = self._writer.vocabulary.shared
        if type(part) is str and id(part) not in shared.names_by_id:
            # Replace the repr of any shared object by its name. A message can contain one, as in
            # `raise Down(f"{self!r} is down")`.
            part = shared.replaced_in(part)
        data = self._writer.try_to_write(part, self._writer.reader)
        if data is NO_DEFAULT:
            if issubclass(class_of(part), BaseException) and not is_hidden:
                return self._omitted_error(part)
            data = self._omitted(part, path, is_hidden=is_hidden)
        return {"$hidden": data} if is_hidden else data

    def _exception(self, error: BaseException) -> object:
        data = self._writer.try_to_write(error, self._writer.reader)
        return self._omitted_error(error) if data is NO_DEFAULT else data

    def _omitted_error(self, error: object) -> object:
        return self._writer.write(OmittedError(error_text(error)))

    def _omitted(self, part: object, path: str, *, is_hidden: bool) -> object:
        arguments = self._error.args
        is_the_text = (
            len(arguments) == 1
            and part is arguments[0]
            and type(self._error).__str__ is BaseException.__str__
        )
        is_secret = is_hidden or has_credentials(part)
        omission = Omission(
            path=f"{type(self._error).__name__}.{path}",
            type_name=type(part).__name__,
            description="<hidden>" if is_secret else quoted(part),
            text=_text(self._error) if is_the_text else None,
            class_name=self._writer.vocabulary.classes.stored_name(type(part)),
        )
        return self._writer.write(Omitted(omission))


def _text(error: BaseException) -> str:
    if _has_builtin_method(error, "__str__") and why_too_large(error.args):
        return quoted(error, _LONGEST_TEXT)  # `str` would write out each repetition of a part
    return without_addresses(text_of(error)[:_LONGEST_TEXT])


def _is_unloaded(part: object) -> bool:
    return type(part) is Omitted and part.__unloaded__ is not None


def _has_builtin_method(error: BaseException, name: str) -> bool:
    method = members_of(class_of(error))[name]
    return type(method) is WrapperDescriptorType and method.__objclass__.__module__ == "builtins"


def _summary_of(validation_line: dict[str, Any]) -> str:
    location = ".".join(map(str, validation_line["loc"]))
    return f"{location}: {validation_line['msg']}"


def _where_raised(error: BaseException) -> list[str]:
    """Return a note that lists the last traceback frames outside effactor and asyncio.

    The note is in a list, which is empty if there are no such frames.
    """
    lines = [
        _frame_line(frame.f_code.co_filename, number, frame.f_code.co_name)
        for frame, number in traceback.walk_tb(error.__traceback__)
        if not _LIBRARY_MODULE.match(frame.f_globals.get("__name__", ""))
    ]
    if not lines:
        return []
    return ["\n".join([_RAISED_AT, *lines[-_NOTED_FRAMES:]])]


def _frame_line(file: str, number: int | None, function: str) -> str:
    return f'  File "{file}", line {number}, in {function}'


def repeats_frames(note: object, stack: traceback.StackSummary) -> bool:
    """Return whether *note* is a "Raised at" note whose frames are all in *stack* already."""
    # We must read the note's text, because a stored exception has its frames in no other form.
    if not isinstance(note, str):
        return False
    heading, *noted = note.split("\n")
    shown = {_frame_line(frame.filename, frame.lineno, frame.name) for frame in stack}
    return heading == _RAISED_AT and shown.issuperset(noted)


def read_unnamed_exception(name: str, state: dict[str, object], reader: ValueReader) -> object:
    """Decode an exception whose class cannot be found by name, such as a local class."""
    bases, text = expect_list(reader.for_user_code.read(state["!unnamed"]), 2)
    stored = StoredClass(name, exception_classes.read_bases(bases), is_named=False)
    cls = exception_classes.unnamed_class(stored, reader.vocabulary.classes)
    # A substitute class lacks the original `__str__`, so use the stored message.
    if exception_classes.original_of(cls) is not None:
        return read_exception(cls, state, reader, text=expect(text, str))
    return read_exception(cls, state, reader)


def read_substitute(name: str, state: dict[str, object], reader: ValueReader) -> BaseException:
    """Decode an exception whose class is in a module that is not loaded."""
    description = expect_dict(reader.for_user_code.read(state["!class"]))
    fields = None
    if "fields" in description:
        fields = tuple(map(_read_field, expect_list(description["fields"])))
    stored = StoredClass(
        name,
        exception_classes.read_bases(description["bases"]),
        is_named=True,
        fields=fields,
        defaulted=frozenset(key[1:] for key in state if key.startswith("?")),
        has_own_repr="repr" in description,
    )
    cls = exception_classes.substitute_for(stored, reader.vocabulary.classes)
    text = expect(description["str"], str) if "str" in description else None
    placeholders = _placeholders(state, cls.__name__, reader)
    error = read_exception(cls, state | placeholders, reader, text=text)
    if stored.has_own_repr:
        vars(error)[STORED_REPR] = expect(description["repr"], str)
    if "!validation" in state:
        vars(error)[STORED_VALIDATION] = state["!validation"]
    return error


def _placeholders(state: dict[str, object], owner: str, reader: ValueReader) -> dict[str, object]:
    """Return the arguments and attributes in *state*, with a placeholder for each unloaded one."""
    parts = {
        key: _placeholder_if_unloaded(data, f"{owner}{key}", reader)
        for key, data in state.items()
        if key.startswith(".")
    }
    if "!args" in state:
        parts["!args"] = [
            _placeholder_if_unloaded(data, f"{owner}.args[{index}]", reader)
            for index, data in enumerate(expect_list(state["!args"]))
        ]
    return parts


def _placeholder_if_unloaded(data: object, path: str, reader: ValueReader) -> object:
    """Return a placeholder if *data* is an object whose module is not loaded, or else *data*.

    Libraries often give their exceptions a code or a connection of their own. The workflow cannot
    use that part, but it can still retry, or fail with the exception.
    """
    part = _object_in(data)
    if part is None:
        return data
    if part.class_name == SENTINEL_FORM.tag:
        class_name = part.class_name
        variables = [expect(part.data, str)]
    else:
        class_name, *variables = names_in(part.class_name)
        if reader.vocabulary.classes.find_if_loaded(class_name) is None:
            variables = [class_name]
    if all(is_always_found(name) or is_loaded(name.partition(":")[0]) for name in variables):
        return data
    type_name = re.split("[:.=]", class_name)[-1]
    return Omitted(Omission(path, type_name, text_of_data(data)), unloaded=part)


def _object_in(data: Any) -> UnloadedPart | None:
    """Split *data* if it is a stored object, an enum's member or a sentinel, but no exception."""
    if class_of(data) is not dict or len(data) != 1:
        return None
    [(tag, content)] = data.items()
    if not tag.startswith("$") or not (names_in(tag[1:]) or tag[1:] == SENTINEL_FORM.tag):
        return None
    if class_of(content) is dict and ("!args" in content or "!exceptions" in content):
        return None
    return UnloadedPart(tag[1:], content)


def _read_field(data: object) -> DeclaredField:
    name, is_hidden, is_compared = expect_list(data, 3)
    return DeclaredField(
        expect(name, str), is_hidden=expect(is_hidden, bool), is_compared=expect(is_compared, bool)
    )


def read_exception(
    cls: Any, state: dict[str, object], reader: ValueReader, *, text: str | None = None
) -> BaseException:
    """Decode an exception. *text* overrides its `str()`, unless *state* has its own override."""
    layout = layout_of(cls)
    if layout is None:
        raise RefusedPart(f"a {cls.__name__} cannot be stored, because it has a __del__")
    if models.is_validation_error(cls):
        error = _read_validation_error(cls, state, reader)
        fill_in(error, _read_parts(layout, error.args, state, reader))
        return error
    parts = _read_parts(layout, _read_arguments(cls, state, reader), state, reader)
    if "!text" in state:
        text = expect(reader.for_user_code.read(state["!text"]), str)
    return put_together(parts, text=text)


def _read_validation_error(
    cls: Any, state: dict[str, object], reader: ValueReader
) -> BaseException:
    settings, lines, _summary = expect_list(state["!validation"], 3)
    read_list = reader.for_user_code.read_list
    return models.validation_error_of(
        cls, read_list(expect_list(settings)), read_list(expect_list(lines))
    )


def _read_arguments(cls: Any, state: dict[str, object], reader: ValueReader) -> list[object]:
    if not issubclass(cls, BaseExceptionGroup):
        return reader.read_list(expect_list(state["!args"]))
    members = reader.read_list(expect_list(state["!exceptions"]))
    message = expect(reader.read(state["!message"]), str)
    return [message, [_checked_exception(member) for member in members]]


def _read_parts(
    layout: Layout, arguments: Sequence[object], state: dict[str, object], reader: ValueReader
) -> ExceptionParts:
    attributes = read_attributes(layout, state, reader)
    for key, index in state.items():
        if key.startswith("="):
            attributes[checked_attribute(key[1:], layout)] = arguments[expect(index, int)]
    fill_in_defaults(layout, attributes)
    notes: list[str] = []
    if "!notes" in state:
        stored_notes = reader.for_user_code.read_list(expect_list(state["!notes"]))
        notes = [expect(note, str) for note in stored_notes]
    cause = None
    if "!cause" in state:
        cause = _checked_exception(_read_cause(state["!cause"], arguments, reader))
    return ExceptionParts(layout.cls, arguments, attributes, cause, notes)


def _read_cause(data: object, arguments: Sequence[object], reader: ValueReader) -> object:
    if type(data) is int:
        return arguments[data]
    try:
        return reader.read(data)
    except MissingClass:
        # The cause's class may have been removed, or the class of one of its parts may not be
        # imported yet. Use a placeholder, so that the durable run can still continue.
        return OmittedError(text_of_data(data))


def _checked_exception(part: object) -> BaseException:
    if not issubclass(class_of(part), BaseException):
        raise RefusedPart(f"expected an exception, got {type(part).__name__}")
    return cast("BaseException", part)
