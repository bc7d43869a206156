"""The reasons for which a fix has no command."""

from enum import StrEnum


class Risk(StrEnum):
    UNCONFIRMED = "the cause is not certain, so the change may break what works"
    GUESS = "the new value is a guess, and may belong to something else"
    IN_USE = "another workload uses that object, and would share its data, credentials or changes"
    NAMESPACE = "another namespace may belong to another team or environment"
    PERMISSIONS = "this may grant more permissions than are needed, or grant them to others too"
    SELECTOR = "another selector may send traffic to pods that must not get it"
    PLACEMENT = "the pod could run where it is not meant to, or with less than it needs"
    PROTECTION = "this weakens a protection or a limit that someone has set"
    INTENDED = "someone may have set this on purpose"
    CLEANUP = "the controller may still be at work, and without its cleanup, external resources are left behind"
    DATA = "data could be lost, or be given to the wrong application"
    MANAGED = "a direct change is reverted, or conflicts with the next update"
    CREDENTIAL = "a command for this would show a credential"
    OTHER_CLUSTER = "a command might not reach the cluster that was examined, as the same user"
    UNVERIFIED = "the effect on other objects could not be verified"
