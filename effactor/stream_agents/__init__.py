"""Stream agents, as in Faust: an `App` with agents that handle the events of topics, and tables."""

from effactor.stream_agents._agents import StreamAgent
from effactor.stream_agents._app import App
from effactor.stream_agents._events import Event
from effactor.stream_agents._records import Record
from effactor.stream_agents._serdes import Serde
from effactor.stream_agents._streams import JoinSides, StreamT
from effactor.stream_agents._tables import Table, WindowedTable
from effactor.stream_agents._topics import AppTopic
from effactor.stream_agents._window_kinds import hopping, tumbling

__all__ = [
    "App",
    "AppTopic",
    "Event",
    "JoinSides",
    "Record",
    "Serde",
    "StreamAgent",
    "StreamT",
    "Table",
    "WindowedTable",
    "hopping",
    "tumbling",
]
