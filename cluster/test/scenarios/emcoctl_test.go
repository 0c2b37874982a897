//go:build integration

package scenarios

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/api/wire"
)

// TestEMCOWorkflowWorks has real nodes, API servers and kubectl. The test plays emcoctl and EMCO.
func TestEMCOWorkflowWorks(t *testing.T) {
	t.Parallel()
	d := newCloudTest(t)
	d.requireFilesOfEMCOWork(d.APIs()[0])
	d.requireImportKeepsAccess()
}

func (d *cloudTest) requireFilesOfEMCOWork(server string) {
	e := emcoctl{t: d.t, server: server, token: strings.TrimSpace(readText(d.t, d.AdminToken())), values: []string{
		"EU_KUBECONFIG", d.kubernetes[0].AdminKubeconfig, "US_KUBECONFIG", d.kubernetes[1].AdminKubeconfig,
	}}
	e.run("apply", "prerequisites", "instantiate")
	e.run("get", "prerequisites", "instantiate")
	require.Equal(d.t, wire.CloudStateInstantiated, d.status("admin").DeployedStatus)
	status := d.await("web", inState(wire.CloudStateInstantiated))
	require.Contains(d.t, fmt.Sprint(status.Clusters[0].Remarks), "count/deployments.extensions")

	e.values = append(e.values, "[get, list]", "[get, list, delete]")
	e.run("update", "prerequisites")
	e.run("apply", "update")
	status = d.await("web", inState(wire.CloudStateInstantiated))
	for i, reference := range cloudClusters {
		file := d.kubeconfig("web", reference)
		require.Eventually(d.t, func() bool {
			_, err := d.runKubectl(file, "auth", "can-i", "delete", "pods")
			return err == nil
		}, patience, pollTime)
		d.requireLogsIn(file, "web", status.CommonName)
		d.t.Logf("kubectl logs in to %s as %s", reference, status.CommonName)
		for _, r := range *status.Clusters[i].Resources {
			if r.GVK.Kind != "CertificateSigningRequest" { // deleted after use
				d.mustKubectl(d.kubernetes[i].AdminKubeconfig, "get", "-n", "web", r.GVK.Kind, r.Name)
			}
		}
	}

	e.run("delete", "prerequisites", "instantiate", "update")
	for _, k := range d.kubernetes {
		require.Empty(d.t, ownObjectsIn(d.t, k))
	}
}

func (d *cloudTest) mustKubectl(kubeconfig string, args ...string) string {
	d.t.Helper()
	out, err := d.runKubectl(kubeconfig, args...)
	require.NoError(d.t, err, out)
	return out
}

// emcoctl sends the requests of `emcoctl -s`, which stops at the first status other than 2xx.
type emcoctl struct {
	t             *testing.T
	server, token string
	values        []string // replacements in the files
}

type emcoDocument struct {
	Context struct {
		Anchor string `json:"anchor"`
	} `json:"resourceContext,omitzero"`
	File     string              `json:"file,omitempty"`
	Metadata wire.ObjectMetadata `json:"metadata"`
	Spec     map[string]any      `json:"spec,omitempty"`
	Label    string              `json:"clusterLabel,omitempty"`
	OldLabel string              `json:"label-name,omitempty"`
}

func (e emcoctl) run(command string, files ...string) {
	var texts []string
	for _, name := range files {
		text := strings.NewReplacer(e.values...).Replace(readText(e.t, "testdata/emco/"+name+".yaml"))
		texts = append(texts, strings.Split(text, "---\n")...)
	}
	if command == "delete" {
		slices.Reverse(texts)
	}
	e.t.Logf("emcoctl -s %s %v", command, files)
	for _, text := range texts {
		var doc emcoDocument
		require.NoError(e.t, yaml.Unmarshal([]byte(text), &doc))
		anchor := doc.Context.Anchor
		name := cmp.Or(doc.Metadata.Name, doc.Label, doc.OldLabel)
		switch {
		case command == "apply":
			e.send(http.MethodPost, anchor, doc)
		case command == "update":
			e.send(http.MethodPut, anchor+"/"+name, doc)
		case name != "":
			e.send(strings.ToUpper(command), anchor+"/"+name, doc)
		case command == "delete" && path.Base(anchor) == "instantiate":
			e.send(http.MethodPost, path.Dir(anchor)+"/terminate", doc)
		}
	}
}

func (e emcoctl) send(method, target string, doc emcoDocument) {
	var body []byte
	var media string
	if method == http.MethodPost || method == http.MethodPut {
		body, media = e.body(doc)
	}
	r, err := http.NewRequestWithContext(e.t.Context(), method, e.server+"/v2/"+target, bytes.NewReader(body))
	require.NoError(e.t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + e.token}, "Content-Type": {media}}
	sender := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := sender.Do(r)
	require.NoError(e.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(e.t, err)
	e.t.Logf("  %d %s %s", answer.StatusCode, method, target)
	require.Equal(e.t, 2, answer.StatusCode/100, "%s", text)
}

func (e emcoctl) body(doc emcoDocument) (body []byte, media string) {
	file := doc.File
	doc.File = ""
	doc.Context.Anchor = ""
	body, err := json.Marshal(doc)
	require.NoError(e.t, err)
	if file == "" {
		return body, "application/json"
	}
	var all bytes.Buffer
	form := multipart.NewWriter(&all)
	require.NoError(e.t, errors.Join(form.WriteField("metadata", string(body)),
		form.WriteField("file", readText(e.t, file)), form.Close()))
	return all.Bytes(), form.FormDataContentType()
}
