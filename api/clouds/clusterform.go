package clouds

import (
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

const (
	// maxKubeconfig is the maximum size of an uploaded kubeconfig in bytes. It leaves room for
	// base64 encoding and line breaks.
	maxKubeconfig = kubeconfig.MaxSize * 3 / 2
	// maxFormMetadata is the maximum size of the form part "metadata" in bytes. The longest valid
	// metadata fits even with JSON escapes.
	maxFormMetadata = 32 << 10
)

// clusterForm is the body that registers a Kubernetes cluster.
type clusterForm struct {
	// metadata is the form part "metadata", normalized to the shape {"metadata":{"name":…}}.
	metadata *jsonbody.Object
	// file is the kubeconfig, which is secret. The caller of readClusterForm must zero it after
	// use.
	file []byte
}

// readClusterForm reads multipart/form-data (RFC 7578) with exactly the parts "metadata" and
// "file".
func readClusterForm(w http.ResponseWriter, r *http.Request) (clusterForm, error) {
	if r.ContentLength == 0 {
		return clusterForm{}, problem.New(problem.MalformedBody,
			"empty body: expected multipart/form-data with the parts metadata and file")
	}
	media, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || media != "multipart/form-data" {
		p := problem.New(problem.UnsupportedMedia, "expected Content-Type: multipart/form-data")
		p.Field = "Content-Type"
		return clusterForm{}, p
	}
	if params["boundary"] == "" {
		return clusterForm{}, problem.BadField("Content-Type", "boundary missing")
	}
	deadlines := http.NewResponseController(w)
	_ = deadlines.SetReadDeadline(time.Now().Add(httpserver.BodyTimeout))
	form, err := readParts(multipart.NewReader(http.MaxBytesReader(w, r.Body, httpserver.MaxBody), params["boundary"]))
	if err == nil {
		_ = deadlines.SetReadDeadline(time.Time{})
	}
	return form, err
}

// readParts reads the form parts "metadata" and "file", which may arrive in either order.
func readParts(parts *multipart.Reader) (form clusterForm, err error) {
	defer func() {
		if err != nil {
			clear(form.file)
		}
	}()
	var metadata []byte
	for {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return form, invalidFormError(err)
		}
		switch name := part.FormName(); {
		case name == "metadata" && metadata == nil:
			metadata, err = readPart(part, name, maxFormMetadata)
		case name == "file" && form.file == nil:
			form.file, err = readPart(part, name, maxKubeconfig)
		case slices.Contains([]string{"metadata", "file"}, name):
			err = problem.BadField(name, "duplicate")
		default:
			err = problem.BadField(problem.QuoteName(name), "unknown part: expected metadata and file")
		}
		if err != nil {
			return form, err
		}
	}
	switch {
	case metadata == nil:
		return form, problem.BadField("metadata", "missing part: expected the metadata as JSON")
	case form.file == nil:
		return form, problem.BadField("file",
			"missing part: expected a kubeconfig; GitOps clusters without one are not supported")
	}
	form.metadata, err = metadataPart(metadata)
	return form, err
}

// metadataPart reads {"metadata":{"name":…}}, or only the inner object.
func metadataPart(text []byte) (*jsonbody.Object, error) {
	o, err := jsonbody.Parse(text)
	if err != nil {
		return nil, err
	}
	if o.Has("metadata") {
		return o, nil
	}
	return jsonbody.Parse(slices.Concat([]byte(`{"metadata":`), jsonbody.Unmarked(text), []byte(`}`)))
}

// readPart reads a part of limited size. An empty part yields an empty slice, because nil stands
// for a missing part.
func readPart(part io.Reader, name string, maxLength int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(part, maxLength+1))
	switch {
	case err != nil:
		clear(data)
		return nil, invalidFormError(err)
	case int64(len(data)) > maxLength:
		clear(data)
		p := problem.New(problem.BodyTooLarge, "%s is larger than %d bytes", name, maxLength)
		p.Field = name
		return nil, p
	case data == nil:
		return []byte{}, nil
	}
	return data, nil
}

func invalidFormError(err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return problem.New(problem.BodyTooLarge, "the body is larger than %d bytes", tooLarge.Limit)
	}
	return problem.New(problem.MalformedBody, "invalid or incomplete multipart/form-data")
}
