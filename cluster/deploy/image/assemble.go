package main

import (
	"fmt"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// metadata has the values for an image's configuration and labels.
type metadata struct {
	arch, version, revision string
	created                 time.Time
}

// labels returns the image's labels, which use the predefined annotation keys of the OCI image
// specification.
func (d metadata) labels() map[string]string {
	labels := map[string]string{
		"org.opencontainers.image.title":       "keysteward",
		"org.opencontainers.image.description": "Replicated manager of Ethereum validator keys and client certificates",
		"org.opencontainers.image.source":      "https://github.com/keysteward/keysteward",
		"org.opencontainers.image.version":     d.version,
		"org.opencontainers.image.created":     d.created.Format(time.RFC3339),
	}
	if d.revision != "" {
		labels["org.opencontainers.image.revision"] = d.revision
	}
	return labels
}

// assemble returns an OCI image with one layer and no base image.
func assemble(c content, d metadata) (v1.Image, error) {
	layer, err := c.layer()
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.Append(base, mutate.Addendum{
		Layer: layer, MediaType: types.OCILayer,
		History: v1.History{Created: v1.Time{Time: d.created}, CreatedBy: "cluster/deploy/image", Comment: d.version},
	})
	if err != nil {
		return nil, fmt.Errorf("append the layer: %w", err)
	}
	file, err := img.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	file = file.DeepCopy()
	file.OS = "linux"
	file.Architecture = d.arch
	file.Created = v1.Time{Time: d.created}
	file.Config = v1.Config{
		User:       fmt.Sprintf("%d:%d", userID, userID),
		Entrypoint: []string{"/keysteward"},
		Env:        []string{"PATH=/"},
		WorkingDir: "/",
		Labels:     d.labels(),
	}
	img, err = mutate.ConfigFile(img, file)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return img, nil
}
