"""A fake language model, which needs no network and always returns the same replies.

As a writer, it quotes the sentences that contain most words of the question. As a critic, it lists
the words of the question that are missing in the answer.
"""

import asyncio
import re
from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import dataclass

from corpus import stem_of, words_of
from effactor.agents import ChatMessage


@dataclass(frozen=True)
class FakeModel:
    pause: float = 0.0  # seconds before each word

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        prompt = messages[-1].content
        answer = _write(prompt) if "\nPassages:" in prompt else _criticise(prompt)
        for word in re.findall(r"\S+\s*", answer):
            await asyncio.sleep(self.pause)
            yield word


def _write(prompt: str) -> str:
    sentences = [
        (heading, sentence)
        for heading, text in re.findall(r"^\[(.+?)\] (.+)$", prompt, re.MULTILINE)
        for sentence in re.split(r"(?<=[.;]) (?=[A-Z])", text)
    ]
    missing = _field("- no answer about", prompt)
    if not missing:
        return _quote(sentences, words_of(_field("Question", prompt)))
    more = (_quote(sentences, [word]) for word in words_of(missing))
    return "\n".join(dict.fromkeys([_field("Your last answer", prompt), *more]))


def _quote(sentences: Iterable[tuple[str, str]], words: Sequence[str]) -> str:
    """Quote the shortest of the sentences that contain most of the words."""
    wanted = {stem_of(word) for word in words}

    def worth(sentence: tuple[str, str]) -> tuple[int, int]:
        return len(wanted & _stems(sentence[1])), -len(sentence[1])

    best = max(sentences, key=worth, default=None)
    if best is None or worth(best)[0] == 0:
        return f"The passages say nothing about {', '.join(words) or 'that'}."
    return f"“{best[1]}” [{best[0]}]"


def _criticise(prompt: str) -> str:
    said = _stems(prompt.partition("\nAnswer: ")[2])
    missing = [w for w in words_of(_field("Question", prompt)) if stem_of(w) not in said]
    return f"- no answer about: {', '.join(missing)}" if missing else "OK"


def _stems(text: str) -> set[str]:
    return {stem_of(word) for word in words_of(text)}


def _field(name: str, prompt: str) -> str:
    found = re.search(rf"^{name}: (.+?)(?=\n\n|\Z)", prompt, re.MULTILINE | re.DOTALL)
    return found[1].strip() if found else ""
