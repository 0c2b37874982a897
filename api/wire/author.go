package wire

// Author returns the caller's name with its credential, as in "kim (token 1f0c35a2b4d68e97)". The
// text is for people, because several credentials can have one name.
func (e Event) Author() string {
	if e.Credential == "" {
		return e.By
	}
	return e.By + " (" + e.Credential + ")"
}
