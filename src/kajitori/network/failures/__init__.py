"""Records each pod's unresolved names (`lookups`) and failed connections (`sets`). `recorder` joins both to pods."""
