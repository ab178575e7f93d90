"""The message of an `@actormethod` passes through Redis as a hand-written one does."""

from mailbox_worker import new_key
from redis_servers import RedisServer
from twin_messages import MakePayment, Till, check_payments, with_each_message

from effactor import ActorSystem
from effactor.redis import RedisMailbox


@with_each_message
async def test_another_system_sends_it(redis_server: RedisServer, pay: MakePayment) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key())
    async with ActorSystem("web") as web, ActorSystem("shop") as shop:
        await shop.spawn(Till, mailbox=mailbox)
        await check_payments(await web.get_actor(mailbox.address), pay)
