import math

import numpy as np

from kajitori.lab import Autoscaler


class Forecast(Autoscaler):
    """Extends the trend of the last ten minutes, and has the pods ready when their load arrives."""

    def __init__(self, target=0.7, ahead_s=120):
        self.target, self.ahead_s = target, ahead_s

    def decide(self, service):
        past = service.rates[-10:]
        if len(past) < 2:
            return None
        trend = np.polyfit(np.arange(1 - len(past), 1) * service.period_s, past, 1)
        expected = max(np.polyval(trend, self.ahead_s), *past[-5:])
        return max(2, math.ceil(expected / (service.capacity * self.target)))
