package kubeconfig

import (
	"bytes"
	"maps"
	"slices"

	"sigs.k8s.io/yaml"
)

// fromSecret extracts the kubeconfig from the manifest of a Secret. It searches all keys of the Secret, because Cluster API,
// vcluster and other tools each use a different key. If text is not a Secret, it is returned unchanged.
func fromSecret(text []byte) ([]byte, error) {
	var secret struct {
		Kind       string            `json:"kind"`
		Data       map[string]string `json:"data"`
		StringData map[string]string `json:"stringData"`
	}
	if !bytes.Contains(text, []byte("Secret")) || yaml.Unmarshal(text, &secret) != nil || secret.Kind != "Secret" {
		return text, nil
	}
	defer clear(text)
	found := map[string][]byte{}
	for _, values := range []map[string]string{secret.Data, secret.StringData} {
		for key, value := range values {
			inner, err := decodeText([]byte(value))
			if err != nil {
				continue
			}
			if config, err := Load(inner); err == nil && len(config.Clusters) > 0 {
				found[key] = inner
			}
		}
	}
	const extract = "kubectl get secret NAME -o jsonpath='{.data.KEY}' | base64 -d"
	switch keys := slices.Sorted(maps.Keys(found)); len(keys) {
	case 0:
		return nil, refuse("", "a Secret without a valid kubeconfig (kind Config): check its content with "+extract)
	case 1:
		return found[keys[0]], nil
	default:
		return nil, refuse("", "a Secret with kubeconfigs in "+listed(keys)+": extract one with "+extract)
	}
}
