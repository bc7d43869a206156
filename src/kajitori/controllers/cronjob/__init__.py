"""CronJob: creates Jobs on a schedule. `schedule` computes the run times, `plan` decides, `controller` acts."""
