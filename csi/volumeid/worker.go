package volumeid

// WorkedOn is a key in an image's metadata. While a controller flattens or sparsifies the image, the value names that controller's client
// (see Worker). A node may use the image meanwhile, and must not count that client as a user.
const WorkedOn = "holdfast.worker"

// Worker returns the value to store under WorkedOn. The value includes the image's name, because a clone inherits its source's metadata.
func Worker(image, client string) string { return image + " " + client }
