"""Makes providers that call KMS plugins. gRPC is imported only when a configuration names a plugin."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from kajitori.apiserver.encryption.configuration import KmsSettings
from kajitori.apiserver.encryption.metrics import EncryptionMetrics
from kajitori.apiserver.encryption.shared_seeds import SharedSeeds, SharingPlugin
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import Clock
from kajitori.kit.installation import extra_command

if TYPE_CHECKING:  # the module needs gRPC
    from kajitori.apiserver.encryption.kms import KmsProvider


def kms_providers(
    clock: Clock, metrics: EncryptionMetrics, seeds: SharedSeeds | None = None
) -> Callable[[KmsSettings], KmsProvider]:
    """The `kms` argument of `read_encryption`. The returned function raises BadConfiguration if gRPC is not
    installed."""

    def provider(settings: KmsSettings) -> KmsProvider:
        try:
            from kajitori.apiserver.encryption.kms import KmsProvider
            from kajitori.apiserver.encryption.kms_service import GrpcPlugin
        except ImportError as error:
            raise BadConfiguration(f"kms {settings.name}: needs a package: {extra_command('kms')}") from error

        def observe(method: str, duration_s: float, outcome: str) -> None:
            metrics.called(settings.name, method, duration_s, outcome)

        plugin = GrpcPlugin(settings.address, settings.timeout_s, clock.monotonic, observe)
        used = plugin if seeds is None else SharingPlugin(plugin, settings.address, seeds)
        return KmsProvider(settings, used, clock, metrics)

    return provider
