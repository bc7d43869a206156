"""The kubectl of the terminal: the commands that a learner meets, with the output and messages of the real one.

`main` has the table of commands and their flags. Each command is a function of a `Kubectl` (`command`), finds its
objects with `targets`, and prints them with `printing`. `./run compare kubectl` compares all of them with the original.
"""
