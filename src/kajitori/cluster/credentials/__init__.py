"""The certificates and kubeconfigs that identify the components, and the API clients that use them.

`identities` names them, and `prepare` creates them. `access` connects a component, and `administrator` a command.
"""
