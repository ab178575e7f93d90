"""A toy bank as an MCP server over stdio. It knows nothing of effactor."""

import sqlite3
from contextlib import closing
from typing import Any

from mcp.server.mcpserver import Context, MCPServer


def connect() -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect("bank.db", isolation_level=None))


def balance() -> str:
    """Tell how much money is in the account."""
    with connect() as bank:
        [spent] = bank.execute("SELECT coalesce(sum(euros), 0) FROM payments").fetchone()
    return f"You have {1000 - spent} euros."


def pay(recipient: str, euros: int, context: Context) -> str:
    """Send money from the account to somebody."""
    if not 1 <= euros <= 1000:
        return "Nothing was paid: the amount must be from 1 to 1000 euros."
    metadata: Any = context.request_context.meta  # JSON
    with connect() as bank:
        bank.execute(
            "INSERT INTO payments VALUES (?, ?, ?) ON CONFLICT (key) DO NOTHING",
            (metadata["idempotency_key"], recipient, euros),
        )
    return f"The bank has paid {euros} euros to {recipient}."


if __name__ == "__main__":
    with connect() as database:
        database.execute("CREATE TABLE IF NOT EXISTS payments (key PRIMARY KEY, recipient, euros)")
    server = MCPServer("bank", log_level="WARNING")
    server.add_tool(balance)
    server.add_tool(pay)
    server.run("stdio")
