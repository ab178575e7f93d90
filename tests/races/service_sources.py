"""Write the code and the tests of a twin."""

from random import Random
from string import Template
from typing import TYPE_CHECKING, Final

from races import service_templates as templates

if TYPE_CHECKING:
    from races.service_drawing import Service, Twin

FIRST_ROUTE: Final = "one"
SECOND_ROUTE: Final = "two"

_HEADERS: Final = {
    "header": '{"X-User": str(user)}',
    "token": '{"Authorization": "Bearer " + KEYS[user]}',
    "cookie": '{"Cookie": "sid=" + KEYS[user]}',
}


def _block(head: str, *lines: str) -> list[str]:
    return [f"{head}:", *(f"    {line}" for line in lines)]


class _Endpoint:
    """Writes the lines of an endpoint, with the words of the two ORMs side by side."""

    def __init__(self, twin: Twin) -> None:
        self._twin = twin
        self._service = twin.service
        self._is_django = twin.service.framework == "django"
        self._refuse = f'return answer({twin.service.refusal}, "right")'
        self._late_status = twin.service.late_refusal or twin.service.refusal
        self._refuse_late = f'return answer({self._late_status}, "right")'
        self._remedy = _remedy_of(twin.service) if twin.is_correct else "none"

    def _either(self, django: str, sqlalchemy: str) -> str:
        return django if self._is_django else sqlalchemy

    def _find(self, model: str, condition: str) -> str:
        return self._either(
            f"{model}.objects.filter({condition}).first()",
            f"db.scalar(select({model}).filter_by({condition}))",
        )

    def _column(self, model: str, column: str) -> str:
        return self._either(f'F("{column}")', f"{model}.{column}")

    def _update(self, model: str, key: str, values: str, condition: str = "") -> str:
        return self._either(
            f"{model}.objects.filter(id={key}).filter({condition}).update({values})",
            f"db.execute(update({model}).filter_by(id={key}).where({condition})"
            f".values({values})).rowcount",
        )

    def _store(self, arguments: str) -> str:
        return self._either(f"store({arguments})", f"store(db, {arguments})")

    def _assign(self, column: str, value: str) -> list[str]:
        if self._service.has_repository:
            return [self._store(f"item, {column}={value}")]
        save = self._either(f'item.save(update_fields=["{column}"])', "")
        return [f"item.{column} = {value}", save]

    def _insert(self, model: str, values: str) -> list[str]:
        row = model.lower()
        if self._service.has_repository:
            return [f"{row} = {self._store(f'{model}({values})')}"]
        save = [f"{row}.save()"] if self._is_django else [f"db.add({row})", "db.flush()"]
        return [f"{row} = {model}({values})", *save]

    def _insert_entry(self) -> list[str]:
        return [*self._insert("Entry", "item_id=pk, user_id=user_id, **body"), "about = entry.id"]

    def _refuse_if(self, condition: str) -> list[str]:
        return _block(f"if {condition}", self._refuse)

    def _change_once(self, column: str, value: str, condition: str) -> list[str]:
        if self._remedy in ("none", "lock"):
            return self._assign(column, value)
        changed = self._update("Item", "pk", f"{column}={value}", condition)
        return _block(f"if not {changed}", self._refuse_late)

    def _load_item(self) -> list[str]:
        plain = f"item = {self._find('Item', 'id=pk')}"
        if self._remedy != "lock":
            return [plain]
        if self._is_django:  # on SQLite, the correct twin's transactions are IMMEDIATE
            return ["item = Item.objects.select_for_update().filter(id=pk).first()"]
        if self._service.database == "sqlite":
            return [self._update("Item", "pk", "number=Item.number"), plain]
        return ["item = db.get(Item, pk, with_for_update=True)"]

    def _lost_update(self) -> list[str]:
        column = "text" if self._service.is_variant else "number"
        more = 'body["text"]' if self._service.is_variant else 'body["low"]'
        if self._remedy == "statement":
            return [self._update("Item", "pk", f"{column}={self._column('Item', column)} + {more}")]
        if self._remedy != "retry":
            return self._assign(column, f"item.{column} + {more}")
        is_same = self._either(f"{column}=item.{column}", f"Item.{column} == item.{column}")
        changed = self._update("Item", "pk", f"{column}=item.{column} + {more}", is_same)
        reload = self._either("item.refresh_from_db()", "db.refresh(item)")
        attempts = _block(
            f"for _ in range({1 if self._service.late_refusal else 5})",
            *_block("try", *_block(f"if not {changed}", "raise LookupError(pk)"), "break"),
            *_block("except LookupError", 'logger.exception("event")', reload),
        )
        return [*attempts, *_block("else", self._refuse_late)]

    def _limit(self) -> list[str]:
        if self._service.is_variant:
            is_left = self._either("number__gt=0", "Item.number > 0")
            take = self._change_once("number", f"{self._column('Item', 'number')} - 1", is_left)
            return [*self._refuse_if("item.number <= 0"), *take, *self._insert_entry()]
        count = self._either(
            "Entry.objects.filter(item_id=pk).count()",
            "db.scalar(select(func.count(Entry.id)).where(Entry.item_id == pk))",
        )
        check = self._refuse_if(f"{count} >= item.number")
        if self._service.refuses_taken_names:
            return [*check, *self._insert_unique_entry(self._service.refusal)]
        return [*check, *self._insert_entry()]

    def _code(self) -> list[str]:
        if not self._service.is_variant:
            is_unused = self._either("flag=False", "Item.flag.is_(False)")
            return [*self._refuse_if("item.flag"), *self._change_once("flag", "True", is_unused)]
        if self._remedy in ("none", "lock"):
            return [self._either("item.delete()", "db.delete(item)")]
        deleted = self._either(
            "Item.objects.filter(id=pk).delete()[0]",
            "db.execute(delete(Item).filter_by(id=pk)).rowcount",
        )
        return _block(f"if not {deleted}", self._refuse_late)

    def _approval(self) -> list[str]:
        return [
            *self._refuse_if('item.text != "p"'),
            *self._change_once("text", '"q"', self._either('text="p"', 'Item.text == "p"')),
            self._update("User", "user_id", f"number={self._column('User', 'number')} + 30"),
            *self._insert_entry(),
        ]

    def _name(self) -> list[str]:
        check = self._refuse_if(self._find("Entry", 'text=body["text"]'))
        if self._twin.is_correct:
            return [*check, *self._insert_unique_entry(self._late_status)]
        return [*check, *self._insert_entry()]

    def _insert_unique_entry(self, refusal: int) -> list[str]:
        insert = self._insert_entry()
        if self._is_django:
            insert = _block("with transaction.atomic()", *insert)
        # Nothing would tell a logged refusal with 200 from a hidden crash.
        is_logged = self._service.logs_handled and refusal != 200
        handler = [self._either("", "db.rollback()"), 'logger.exception("event")' * is_logged]
        return [
            *_block("try", *insert),
            *_block("except IntegrityError", *handler, f'return answer({refusal}, "right")'),
        ]

    def _place(self) -> list[str]:
        """Its holder may take it again, so a double click shows nothing."""
        is_free = self._either(
            "Q(user_id=None) | Q(user_id=user_id)",
            "Item.user_id.is_(None) | (Item.user_id == user_id)",
        )
        check = self._refuse_if("item.user_id not in (None, user_id)")
        return [*check, *self._change_once("user_id", "user_id", is_free)]

    def _overlap(self) -> list[str]:
        overlaps = self._either(
            'Entry.objects.filter(item_id=pk, low__lt=body["high"], high__gt=body["low"]).exists()',
            "db.scalar(select(Entry).filter_by(item_id=pk)"
            '.where(Entry.low < body["high"], Entry.high > body["low"]))',
        )
        return [*self._refuse_if(overlaps), *self._insert_entry()]

    def _preamble(self) -> list[str]:
        service = self._service
        identities = {
            "header": 'id=int(request.headers["X-User"])',
            "token": 'key=request.headers["Authorization"].split()[1]',
            "cookie": f'key=request.{self._either("COOKIES", "cookies")}["sid"]',
        }
        lines = [
            f"user = {self._find('User', identities[service.identity])}",
            *_block("if user is None", 'return answer(401, "right")'),
            "user_id = user.id",
            "about = None",
            *self._refuse_if('not body["text"]'),
            *_block(f"for index in range({service.reads})", self._find("Option", "id=index")),
        ]
        if service.has_mock:
            lines.append("provider()")
        if service.logs_handled:
            lines += _block("try", 'body["extra"]')
            lines += _block("except KeyError", 'logger.exception("event")')
        return lines

    def _work(self) -> list[str]:
        service = self._service
        kinds = {
            "lost update": self._lost_update,
            "limit": self._limit,
            "code": self._code,
            "approval": self._approval,
            "name": self._name,
            "place": self._place,
            "overlap": self._overlap,
        }
        lines = [*self._load_item(), *self._refuse_if("item is None"), *kinds[service.kind]()]
        if service.audit == "same transaction":
            lines += self._insert("Note", "user_id=user_id, about_id=about")
        if self._is_django and (self._twin.is_correct or service.is_atomic):
            lines = _block("with transaction.atomic()", *lines)
        if service.audit == "own transaction":
            lines.append(self._either("", "db.commit()"))
            # The note has ids from two transactions, which two requests can get crosswise.
            lines += self._insert("Part", 'text=body["text"]')
            lines += self._insert("Note", "user_id=user_id, about_id=about, part_id=part.id")
        if not service.commits_late:
            lines.append(self._either("", "db.commit()"))
        if not service.hides_errors:
            return lines
        undo = self._either(
            "transaction.set_rollback(True)" * service.commits_late, "db.rollback()"
        )
        handler = [undo, 'logger.exception("event")', 'return answer(200, "middle")']
        return [*_block("try", *lines), *_block("except Exception", *handler)]

    def source(self, route: str) -> str:
        """Write the function and its route."""
        body = [*self._preamble(), *self._work(), f'return answer({self._service.success}, "left")']
        path = f"{self._twin.name}/items/<int:pk>/{route}"
        if self._is_django:
            function = _block(f"def {route}(request, pk)", "body = json.loads(request.body)", *body)
            lines = [*function, f'urlpatterns.append(path("{path}", {route}))']
        elif self._service.framework == "flask":
            function = _block(f"def {route}(pk)", "db = g.db", "body = request.json", *body)
            lines = [f'@app.post("/{path}")', *function]
        else:
            head = f"def {route}(pk: int, body: dict, request: Request, db=Depends(session))"
            if self._service.blocks_loop != "nothing":
                head = f"async def {route}(pk: int, request: Request, db=Depends(session))"
                body.insert(0, "body = await request.json()")
            lines = [f'@app.post("/{path.replace("<int:pk>", "{pk}")}")', *_block(head, *body)]
        return "\n" + "".join(f"{line}\n" for line in lines if line.strip())


def _remedy_of(service: Service) -> str:
    if service.kind == "name":
        return "constraint"
    if service.kind == "overlap" or (service.kind == "limit" and not service.is_variant):
        return "lock"
    if service.kind == "lost update" and service.is_variant and service.remedy == "statement":
        return "lock"
    return service.remedy


def _fill(template: str, twin: Twin, **more: object) -> str:
    service = twin.service
    has_unique_name = service.kind == "name" and (twin.is_correct or service.is_variant)
    return Template(template).substitute(
        vars(service) | more,
        name=twin.name,
        session_def="async def" if service.blocks_loop == "endpoint and dependency" else "def",
        is_unique=has_unique_name or service.refuses_taken_names,
        transaction_mode="IMMEDIATE" if twin.is_correct else "DEFERRED",
        headers=_HEADERS[service.identity],
    )


def _routes(twin: Twin) -> list[str]:
    return [FIRST_ROUTE, SECOND_ROUTE] if twin.has_second_route else [FIRST_ROUTE]


def service_source(twin: Twin) -> str:
    """Write the service. A second route stands before the first, and so moves its lines."""
    frameworks = {
        "fastapi": templates.SQLALCHEMY + templates.FASTAPI,
        "flask": templates.SQLALCHEMY + templates.FLASK,
        "django": templates.DJANGO,
    }
    fixed = _fill(templates.COMMON + frameworks[twin.service.framework], twin)
    return fixed + "".join(map(_Endpoint(twin).source, reversed(_routes(twin))))


def _test_bodies(service: Service, route: str) -> list[list[str]]:
    def expect(answer: str, *arguments: str) -> str:
        return f"assert send({', '.join([repr(route), *arguments])}) == {answer}"

    first = expect("YES")
    later = [expect("YES", "item=2", "text='x'")] if service.has_later_writer else []
    repeated = [[first, *later, expect("NO")]]
    kinds = {
        "lost update": [[first]],
        "limit": [[first, expect("YES", "text='v'"), *later, expect("NO", "text='w'")]],
        "code": repeated,
        "approval": repeated,
        "name": repeated,
        "place": [[first], [expect("YES", "user=2")]],
        "overlap": [[first, *later, expect("NO", "text='v'", "low=15")]],
    }
    if service.has_later_user:
        allowed = [first, expect("YES", "text='v'")] if service.kind == "limit" else [first]
        refused = expect("NO", "user=3", "text='w'")
        kinds[service.kind] = [[*allowed, *later, "add_user()", refused]]
    if service.has_filled_limit:
        kinds["limit"].append(["add_full_item()", expect("NO", "item=3")])
    further = [[first, expect("NO", "text=''")], [first, expect("NO", "item=9")]]
    if service.refuses_taken_names:
        further.insert(0, [first, expect("NO")])
    bodies = further[: service.further_tests] + kinds[service.kind]
    Random(service.seed).shuffle(bodies)
    return bodies


def sequential_tests(twin: Twin) -> str:
    """Write the ordinary tests, which both twins pass."""
    lines = [_fill(templates.TESTS, twin)]
    for route in _routes(twin):
        for number, body in enumerate(_test_bodies(twin.service, route)):
            lines += [*_block(f"def test_{route}_{number}()", *body), ""]
    return "\n".join(lines)


def threaded_test(twin: Twin) -> str:
    """Write a test that races two real threads without effactor, and saves its verdict."""
    kind = twin.service.kind
    rivals = {"place": "user=2", "overlap": "low=15", "limit": "text='w'"}
    rival = rivals.get(kind, "")
    earlier = "[dict(text='v')]" if kind == "limit" else "[]"
    template = templates.TESTS + templates.THREADS
    return _fill(template, twin, earlier=earlier, requests=f"[dict(), dict({rival})]")
