"""The first stage: the scheduling queue, and the events that requeue an unschedulable pod."""
