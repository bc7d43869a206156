"""`python -m kajitori` runs the command. `up` also starts the other processes this way, with its own interpreter."""

from kajitori.cli.main import main

main()
