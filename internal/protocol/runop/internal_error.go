package runop

// What users see of an error that the application has not marked for them. The npm and Python
// libraries have the same texts.
const (
	HiddenError    = "An error occurred."
	HiddenJobError = "The job failed."
)
