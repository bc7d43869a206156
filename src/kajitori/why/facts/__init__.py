"""Facts about containers, logs, Services, claims and permissions that several checks need. None is a finding."""
