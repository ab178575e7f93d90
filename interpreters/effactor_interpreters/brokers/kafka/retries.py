"""Which of Kafka's errors pass by themselves, and how long a request is repeated after them.

Servers give these errors in normal operation: while a new topic gets its leaders, and whenever a
leader or a coordinator moves. librdkafka repeats fetches and writes after them, but it hands them
to the caller of an admin request.
"""

from time import monotonic
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from confluent_kafka import KafkaError

# The errors that Kafka's protocol calls retriable. We use their numbers, because librdkafka has
# other names for some, and none for the newest:
# https://kafka.apache.org/protocol#protocol_error_codes
# We leave out three. A missing topic (3 and 100) is an answer that callers act on, and `KafkaAdmin`
# doubts it only for a new topic. A corrupt record (2) stays corrupt.
_RETRIABLE: Final = {
    5: "LEADER_NOT_AVAILABLE",
    6: "NOT_LEADER_OR_FOLLOWER",
    7: "REQUEST_TIMED_OUT",
    8: "BROKER_NOT_AVAILABLE",  # the protocol does not call it retriable, but librdkafka retries it
    9: "REPLICA_NOT_AVAILABLE",
    13: "NETWORK_EXCEPTION",
    14: "COORDINATOR_LOAD_IN_PROGRESS",
    15: "COORDINATOR_NOT_AVAILABLE",
    16: "NOT_COORDINATOR",
    19: "NOT_ENOUGH_REPLICAS",
    20: "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    41: "NOT_CONTROLLER",
    51: "CONCURRENT_TRANSACTIONS",
    56: "KAFKA_STORAGE_ERROR",
    70: "FETCH_SESSION_ID_NOT_FOUND",
    71: "INVALID_FETCH_SESSION_EPOCH",
    72: "LISTENER_NOT_FOUND",
    74: "FENCED_LEADER_EPOCH",
    75: "UNKNOWN_LEADER_EPOCH",
    78: "OFFSET_NOT_AVAILABLE",
    80: "PREFERRED_LEADER_NOT_AVAILABLE",
    83: "ELIGIBLE_LEADERS_NOT_AVAILABLE",
    84: "ELECTION_NOT_NEEDED",
    88: "UNSTABLE_OFFSET_COMMIT",
    89: "THROTTLING_QUOTA_EXCEEDED",
    103: "INCONSISTENT_TOPIC_ID",
    106: "FETCH_SESSION_TOPIC_ID_ERROR",
    122: "SHARE_SESSION_NOT_FOUND",
    123: "INVALID_SHARE_SESSION_EPOCH",
    133: "SHARE_SESSION_LIMIT_REACHED",
}
_FIRST_PAUSE: Final = 0.02  # seconds
_LONGEST_PAUSE: Final = 0.5
# Seconds that the last attempt gets at least. Otherwise a timeout would hide the server's error.
_SHORTEST_ATTEMPT: Final = 1.0


def is_retriable(error: KafkaError) -> bool:
    """Return whether the request that has caused *error* may succeed if it is sent again."""
    return error.code() in _RETRIABLE


@final
class Attempts:
    """Shares one timeout among the attempts of a request.

    Attributes:
        timeout: The seconds that the next attempt may take.
    """

    def __init__(self, timeout: float) -> None:
        self.timeout: float = timeout
        self._deadline = monotonic() + timeout
        self._shortest = min(_SHORTEST_ATTEMPT, timeout / 2)
        self._pause = _FIRST_PAUSE

    def pause_after(self, error: KafkaError) -> float | None:
        """Return the seconds to wait before the next attempt, or None if *error* is final."""
        pause = self._pause
        timeout = self._deadline - monotonic() - pause
        if not is_retriable(error) or timeout < self._shortest:
            return None
        self.timeout = timeout
        self._pause = min(2 * pause, _LONGEST_PAUSE)
        return pause
