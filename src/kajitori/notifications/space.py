"""Turns the forecasts of full claims and disks into problems."""

import logging
import math
from collections.abc import Sequence

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core
from kajitori.api.objects.pod_claims import claims_of
from kajitori.client.interface import Client, Disconnected
from kajitori.history.usage.forecasts import Forecast, forecast_full
from kajitori.history.usage.reading import NoRecord
from kajitori.kit.clock import Clock, within
from kajitori.kit.translations import Message
from kajitori.notifications.problems import DISK, Problem
from kajitori.why.explanation import Ref
from kajitori.why.view import View

_LIMIT_S = 60.0

logger = logging.getLogger(__name__)


class SpaceWatch:
    """What cannot be read keeps its last forecast."""

    def __init__(self) -> None:
        self._forecasts: Sequence[Forecast] = ()

    async def refresh(self, client: Client, clock: Clock) -> bool:
        """Returns whether there is a forecast."""
        try:
            found = await within(clock, _LIMIT_S, forecast_full(client))
            self._forecasts = [*found.items, *(each for each in self._forecasts if each.node in found.unread)]
        except NoRecord:
            self._forecasts = ()
        except (StatusError, Disconnected, TimeoutError) as error:
            logger.warning("cannot read the usage of the disks: %r", error)
        return bool(self._forecasts)

    async def list_problems(self, view: View) -> list[Problem]:
        await self.refresh(view.client, view.clock)
        disks = {each.node for each in self._forecasts if each.kind == "Node"}
        own = (
            each for each in self._forecasts if not (each.namespace and each.space.shares_disk and each.node in disks)
        )
        return [await self._describe(each, view) for each in own]

    async def _describe(self, forecast: Forecast, view: View) -> Problem:
        subject, is_forecast = Ref("", forecast.kind, forecast.namespace, forecast.name), forecast.full_in_s > 0
        free, capacity = forecast.space.free_bytes >> 20, forecast.space.capacity_bytes >> 20
        cause: str = Message(t"its disk is full ({free} of {capacity} MiB are free)")
        if is_forecast:
            hours = math.ceil(forecast.full_in_s / 3600)
            cause = Message(t"its disk will be full in {hours} h ({free} of {capacity} MiB are free)")
        if not forecast.namespace:
            claims = (each for each in self._forecasts if each.namespace and each.node == forecast.node)
            names = [str(Ref("", each.kind, each.namespace, each.name)) for each in claims if each.space.shares_disk]
            return Problem(subject, cause, names, DISK, is_forecast=is_forecast)
        pods = await view.some(core.POD, forecast.namespace)
        mounting = [pod for pod in pods if any(name == forecast.name for _, name in claims_of(pod))]
        users = {str(Ref.of(await view.workload_of(each))) for each in mounting}
        return Problem(subject, cause, sorted(users), is_forecast=is_forecast)
