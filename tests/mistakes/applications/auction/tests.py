from auction import Auction, Mailer, place_bid, shut_down

from effactor.interpreters import explore, simulate


def open_auction(sim, outbox):
    sim.spawn(lambda: Mailer(outbox), "mailer")
    return sim.spawn(lambda: Auction(3600), "auction")


def test_the_highest_bid_wins(sim):
    outbox = []
    auction = open_auction(sim, outbox)
    sim.goal(lambda: sim.actor(auction).best.bidder == "bob", name="Bob has the best bid")
    results = sim.run_all([place_bid("ada", 10), place_bid("bob", 20)])
    sim.sometimes(results[0] == "too low", "Ada is outbid in advance")
    sim.settle()
    assert "bob: you have won" in outbox


def test_a_bid_extends_the_auction():
    def scenario(sim):
        open_auction(sim, [])
        sim.advance(3000)
        sim.run(place_bid("ada", 10))
        sim.advance(3000)
        assert sim.run(place_bid("bob", 20)) == "leading"

    verdict = explore(scenario, schedules=5)
    assert verdict.ok, str(verdict)


def test_an_auction_without_bids_closes():
    def scenario(sim):
        open_auction(sim, [])
        sim.advance(4000)
        assert sim.run(place_bid("ada", 10)) == "closed"

    run = simulate(scenario)
    assert run.ok


def test_the_mailer_sends_its_mail_before_it_disconnects(sim):
    outbox = []
    open_auction(sim, outbox)
    sim.always(lambda: all(line != "ada: you have won" for line in outbox), name="nobody wins")
    sim.run(place_bid("ada", 10))
    sim.run(shut_down())
    sim.settle()
    assert outbox == ["connected", "ada: you lead with 10", "disconnected"]
