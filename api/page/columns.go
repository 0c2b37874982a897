package page

// columns says which of a table's optional columns have a value in some row. The others are not
// shown.
type columns struct{ Health, Pods, Validator, Balance, Signed, Node bool }

func (c *columns) addKey(k keyRow) {
	c.Health = c.Health || k.Health.State != ""
	c.Pods = c.Pods || len(k.Pods) > 0
	c.Validator = c.Validator || k.Index != "" || k.Explorer != ""
	c.Balance = c.Balance || k.Balance != ""
	c.Signed = c.Signed || k.Signed != ""
}

func (c *columns) addPod(p podRow) {
	c.Health = c.Health || p.Health.State != ""
	c.Balance = c.Balance || p.Balance != ""
	c.Signed = c.Signed || p.Signed != ""
	c.Node = c.Node || p.Node != ""
	for _, k := range p.Keys {
		c.addKey(k)
	}
}

// OfPods counts the columns of the table of pods.
func (c *columns) OfPods() int {
	n := 5
	for _, shown := range []bool{c.Health, c.Balance, c.Signed, c.Node} {
		if shown {
			n++
		}
	}
	return n
}
