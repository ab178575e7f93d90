"""Find the double spend on the Postgres of EFFACTOR_STORE, and show that FOR UPDATE fixes it."""

import os
import sys

from test_wallet import search

url = os.environ["EFFACTOR_STORE"]
for_sqlalchemy = url.replace("postgresql://", "postgresql+asyncpg://")

print("== Two payments of the whole balance\n")
without_lock = search(for_sqlalchemy, locks_rows=False, servers=[url])
print(without_lock)

print("\n== The same with SELECT ... FOR UPDATE\n")
with_lock = search(for_sqlalchemy, locks_rows=True, servers=[url])
print(with_lock)

if "paid twice" not in str(without_lock) or not with_lock.ok:
    sys.exit("the demo did not end as it should")
