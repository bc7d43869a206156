"""A key set follows its source, at a bounded rate."""

import asyncio

import jwt
from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.apiserver.authn.keyring import FETCH_INTERVAL_S, Keyring, VerifyingKey
from kajitori.kit.clock import VirtualClock

OLD, NEW, FOREIGN = (ec.generate_private_key(ec.SECP256R1()) for _ in range(3))
LATENCY_S = 0.25


class Source:
    """Publishes one key with the ID `k`, or fails if it has none."""

    def __init__(self):
        self.clock, self.keys = VirtualClock(), Keyring([VerifyingKey(OLD.public_key(), "k")], must_match_id=True)
        self.published, self.fetches = NEW, 0
        self.keys.fetch_on_failure(self.fetch, self.clock, "the source")

    async def fetch(self):
        self.fetches += 1
        await self.clock.sleep(LATENCY_S)
        if self.published is None:
            raise OSError("down")
        self.keys.use([VerifyingKey(self.published.public_key(), "k")])

    def verify(self, key, key_id="k"):
        return asyncio.ensure_future(self.keys.verify(jwt.encode({"sub": "jane"}, jwt.Key.load(key, "ES256")), key_id))


async def test_parallel_tokens_of_a_replaced_key_share_one_fetch_although_one_client_leaves():
    source = Source()
    first, *others = (source.verify(NEW) for _ in range(10))
    await source.clock.settle()
    first.cancel()
    await source.clock.advance(LATENCY_S)
    assert [each.result() for each in others] == [{"sub": "jane"}] * 9
    assert source.fetches == 1
    revoked = source.verify(OLD)
    await source.clock.advance(2 * FETCH_INTERVAL_S)
    assert revoked.result() is None


async def test_a_flood_of_bad_tokens_neither_floods_the_source_nor_locks_out_a_new_key():
    source = Source()
    source.published = OLD
    bad = []
    for number in range(100):
        bad.append(source.verify(FOREIGN, f"unknown-{number}"))
        await source.clock.advance(FETCH_INTERVAL_S / 10)
    source.published = NEW
    good = source.verify(NEW)
    await source.clock.advance(2 * FETCH_INTERVAL_S)
    assert good.result() and not any(each.result() for each in bad)
    assert source.fetches <= 12


async def test_known_keys_verify_at_once_while_the_source_is_down_which_is_logged_once(caplog):
    source = Source()
    source.published = None
    for _ in range(3):
        unknown, known = source.verify(NEW), source.verify(OLD)
        await source.clock.settle()
        assert known.result()
        await source.clock.advance(2 * FETCH_INTERVAL_S)
        assert unknown.result() is None
    assert caplog.messages == ["cannot fetch the keys of the source, so the previous ones stay: down"]


async def test_two_keys_may_have_one_id():
    keys = Keyring([VerifyingKey(each.public_key(), "k") for each in (OLD, NEW)])
    for key in (OLD, NEW):
        assert await keys.verify(jwt.encode({"sub": "jane"}, jwt.Key.load(key, "ES256")), "k")
