package kubeconfig

// Refused says why a kubeconfig is rejected. It never contains secrets.
type Refused struct {
	// Field is the rejected field, such as "user.exec". It is empty if the file as a whole is rejected.
	Field string
	// Reason says what is wrong and how to fix it.
	Reason string
}

// Error returns the field and the reason.
func (r *Refused) Error() string {
	if r.Field == "" {
		return "kubeconfig rejected: " + r.Reason
	}
	return "kubeconfig rejected: " + r.Field + ": " + r.Reason
}

func refuse(field, reason string) error { return &Refused{Field: field, Reason: reason} }
