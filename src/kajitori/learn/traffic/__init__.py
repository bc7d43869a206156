"""Simulated HTTP requests, for `curl` in the dashboard's terminal and for the lessons. Nothing is sent.

`routing` follows a URL through the cluster's Ingresses, Services, EndpointSlices and NetworkPolicies, with the code of
`why` and of the network. `application` stands in for the program in a simulated pod. `responses` has the results.
"""
