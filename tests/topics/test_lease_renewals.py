"""A member of a consumer group renews the lease of the latest batch that it holds."""

from unittest.mock import Mock

from effactor_interpreters.runtime.topics.group_retries import LeaseRenewals


def test_forgetting_an_earlier_batch_keeps_the_lease_of_a_later_one() -> None:
    world = Mock()
    member = Mock()
    earlier = Mock(partition=0)
    later = Mock(partition=0)
    renewals = LeaseRenewals(world, member, "billing", lease=60)
    renewals.keep(earlier)
    renewals.keep(later)
    renewals.forget(earlier)
    _, heartbeat, _ = world.call_later.call_args.args
    heartbeat()
    member.renew.assert_called_once_with(later)
