"""`dumps` decodes only samples, and still refuses each value that `loads` could not read."""

from dataclasses import dataclass

import pytest
from class_versions import deployed

from effactor.errors import Unencodable
from effactor_interpreters.storage.values import Values

ORDER = "@dataclass\nclass Order:\n    cents: int = 0\n"


@dataclass
class Line:
    quantity: int

    def total(self):
        return self.quantity


def test_a_shared_object_in_a_key_is_refused():
    region = ("eu", "west")
    values = Values(shared={"region": region})
    assert values.loads(values.dumps({1: region}))[1] is region
    with pytest.raises(Unencodable, match="cannot be part of a key"):
        values.dumps({region: 1})


def test_an_attribute_that_shadows_a_method_is_refused_among_ordinary_instances():
    shadowing = Line(2)
    vars(shadowing)["total"] = 2
    with pytest.raises(Unencodable, match="has the name of a method"):
        Values().dumps([Line(1), shadowing, Line(3)])


def test_a_later_class_that_still_has_a_former_field_is_refused():
    with deployed(ORDER) as depot:
        values = Values({"depot.Order.note": None})
        exec("@dataclass\nclass Gift(Order):\n    note: str = ''\n", vars(depot))  # noqa: S102
        with pytest.raises(Unencodable, match="Gift still has that field"):
            values.dumps([depot.Order(), depot.Gift()])


def test_a_class_that_is_redefined_after_its_first_use_is_read_as_the_new_class():
    values = Values()
    for _ in range(2):
        with deployed(ORDER) as depot:
            assert type(values.loads(values.dumps(depot.Order()))) is depot.Order
