"""Chooses among nodes with equal scores. The choice depends on no UID, so unrelated objects change no placement."""

import random
from dataclasses import dataclass
from hashlib import blake2b
from typing import Literal, get_args

from kajitori.scheduler.model.pod_view import PodView

Rule = Literal["random", "first"]


@dataclass(frozen=True, slots=True)
class TieBreak:
    """`random` draws by the seed and the pod's namespace and name; `first` takes the node that was added first."""

    rule: Rule = "random"
    seed: int = 0

    def __post_init__(self) -> None:
        if self.rule not in get_args(Rule):
            raise ValueError(f"unknown tie-breaking rule {self.rule!r}: use random or first")

    def generator(self, pod: PodView) -> random.Random:
        """The source of randomness for one attempt to schedule the pod."""
        digest = blake2b(f"{self.seed}/{pod.namespace}/{pod.name}".encode(), digest_size=8).digest()
        return random.Random(int.from_bytes(digest))

    def choose(self, count: int, rng: random.Random) -> int:
        """An index below `count`."""
        return 0 if self.rule == "first" else rng.randrange(count)
