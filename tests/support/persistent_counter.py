"""A persistent actor that adds up its messages."""

from effactor import Actor


class Counter(Actor[int], persistent="counter"):
    count = 0

    def on_receive(self, message: int) -> int:
        self.count += message
        return self.count

    def save_state(self) -> int:
        return self.count

    def load_state(self, state: int) -> None:
        self.count = state
