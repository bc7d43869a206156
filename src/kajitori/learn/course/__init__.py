"""The lessons of the dashboard and the playground. The built-in ones are in `lessons/`, ordered by `chapters.yaml`.

`lesson` and `steps` read a file, and `catalogue` lists them. `classroom` prepares the cluster for one and cleans up
after it. `tutor` follows a step: `checks` evaluates its `expressions` on the `variables` of one moment, and
`observations` and `sentences` say what is there instead. `fields` finds misspelt fields in expressions, and `settling`
says when a timed lesson's result can be trusted. `scoring` runs a learner's function in the playground's scheduler.
Everything uses the user's own client. The learner's progress is kept by the page.
"""
