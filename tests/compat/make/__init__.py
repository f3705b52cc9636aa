"""What made the fixtures. It runs once for each release, with that release's program."""
