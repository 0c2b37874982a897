package signerproxy

import (
	"cmp"
	"context"
	"net/http"
)

// simDefaults has the settings of each client's command line.
var simDefaults = [settingCount]string{feeRecipient: "0x0000000000000000000000000000000000000001", gasLimit: "1"}

// uses returns the value that goes into the key's blocks and registrations.
func (c *simClient) uses(key string, s setting) string {
	return cmp.Or(c.used[keySetting{key, s}], simDefaults[s])
}

func (c *simClient) getSetting(_ context.Context, key string, s setting) (string, error) {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	value := cmp.Or(c.reported[keySetting{key, s}], simDefaults[s])
	switch {
	case c.down:
		return "", errClientIsDown
	case value != "":
		return value, nil
	case c.name == simNimbus, c.name == simVero:
		return c.name, nil // Their default graffiti is their name and version.
	case c.name == simLighthouse:
		return "", &statusError{status: http.StatusInternalServerError}
	default:
		return "", &statusError{status: http.StatusNotFound}
	}
}

func (c *simClient) setSetting(_ context.Context, key string, s setting, value string) error {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	if c.down {
		return errClientIsDown
	}
	c.rules.posts(key, s, c.uses(key, s) == value && c.reported[keySetting{key, s}] == value)
	c.used[keySetting{key, s}] = value
	c.reported[keySetting{key, s}] = value
	return nil
}

func (c *simClient) deleteSetting(ctx context.Context, key string, s setting) error {
	return c.setSetting(ctx, key, s, "")
}

func (c *simClient) schedule(context.Context) (forkEpochs, error) { return forkEpochs{}, errNoValue }

// forgetSettings is what the client does with the settings of a key that is removed. Prysm and Teku
// keep them. Vero reports its defaults from then on, but uses the former values if the key returns.
func (c *simClient) forgetSettings(key string) {
	if c.name == simPrysm || c.name == simTeku {
		return
	}
	for s := range settingCount {
		delete(c.reported, keySetting{key, s})
		if c.name != simVero {
			delete(c.used, keySetting{key, s})
		}
	}
}
