package wire

// WarningHeader is the response header that says why a kubeconfig may not work. It can occur
// several times.
const WarningHeader = "X-Keysteward-Warning"
