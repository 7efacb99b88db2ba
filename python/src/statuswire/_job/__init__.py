"""The job call, which wraps the work and reports how it ended. docs/reference/job-call.md has its rules."""
