"""Envoy's histograms under the names of ingress-nginx."""

from kajitori.network.envoy.process.request_series import with_request_series
from kajitori.network.envoy.resources.request_metrics import RouteLabels

ROUTE = RouteLabels("Ingress", "shop", "a", "web", "80", "", '/a "b"\\').route_name


def histogram(key):
    return f"""# TYPE envoy_by_route_duration histogram
envoy_by_route_duration_bucket{{key="{key}",le="0.5"}} 1
envoy_by_route_duration_bucket{{key="{key}",le="250"}} 2
envoy_by_route_duration_bucket{{key="{key}",le="+Inf"}} 3
envoy_by_route_duration_sum{{key="{key}"}} 1500
envoy_by_route_duration_count{{key="{key}"}} 3
"""


def test_the_clusters_of_a_backend_are_added_up_in_seconds_and_deleted_routes_are_left_out():
    keys = (f"{ROUTE} shop/web/80  0 GET", f"{ROUTE} shop/web/80/a  0 GET", "Ingress/shop/gone////   200 GET")
    lines = with_request_series("envoy_up 1\n" + "".join(map(histogram, keys)), {ROUTE}, "n").splitlines()
    assert [line for line in lines if "envoy_" in line] == ["envoy_up 1"]
    samples = [line for line in lines if line.startswith("nginx_ingress_controller_response_duration_seconds")]
    end = r'path="/a \"b\"\\",service="web",status="499"'
    assert [line.partition(end)[2] for line in samples] == [',le="0.25"} 4', ',le="+Inf"} 6', "} 3", "} 6"]
