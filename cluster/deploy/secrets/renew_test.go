package secrets

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	clienttesting "k8s.io/client-go/testing"

	"github.com/keysteward/keysteward/client/pki"
)

const day = 24 * time.Hour

var renewable = []string{"ks-admin", "ks-api-tls", "ks-raft-tls"}

// installation has the Secrets that Ensure has created at the time now.
type installation struct {
	core.SecretInterface

	api  *fakeAPI
	plan Plan
}

func install(t *testing.T, p Plan) *installation {
	t.Helper()
	api, secrets := namespace()
	_, err := ensure(t, secrets, p)
	require.NoError(t, err)
	return &installation{SecretInterface: secrets, api: api, plan: p}
}

func (in *installation) Patch(
	ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions,
) (*corev1.Secret, error) {
	return in.SecretInterface.Patch(ctx, name, kind, patch, options)
}

func (in *installation) renewAfter(t *testing.T, age time.Duration) (changed []string, err error) {
	t.Helper()
	before := all(t, in.SecretInterface)
	err = Renew(t.Context(), in, in.plan, now.Add(age), io.Discard)
	after := all(t, in.SecretInterface)
	require.Len(t, after, len(before))
	for name, secret := range after {
		require.Equal(t, before[name].Data[caField], secret.Data[caField])
		if !reflect.DeepEqual(before[name], secret) {
			require.NotEqual(t, before[name].Data["tls.key"], secret.Data["tls.key"])
			changed = append(changed, name)
		}
	}
	return changed, err
}

func (in *installation) requireValid(t *testing.T, name, host string, age time.Duration) {
	t.Helper()
	data := all(t, in.SecretInterface)[name].Data
	pair, err := tls.X509KeyPair(data["tls.crt"], data["tls.key"])
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(data[caField])
	_, err = pair.Leaf.Verify(x509.VerifyOptions{
		Roots: roots, DNSName: host, CurrentTime: now.Add(age), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	require.NoError(t, err, "%s after %v", name, age)
}

func TestCertificatesStayValidForYears(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	in.plan.APINames = nil
	renewals := map[string]int{}
	for age := time.Duration(0); age <= 1000*day; age += 10 * day {
		changed, err := in.renewAfter(t, age)
		require.NoError(t, err)
		for _, name := range changed {
			renewals[name]++
		}
		for _, name := range renewable {
			in.requireValid(t, name, "", age+30*day)
		}
	}
	require.Equal(t, map[string]int{"ks-admin": 16, "ks-api-tls": 4, "ks-raft-tls": 4}, renewals)
	for _, host := range []string{"ks-leader", "127.0.0.1"} {
		in.requireValid(t, "ks-api-tls", host, 1000*day)
	}
}

func TestNewHostIsAddedAtOnce(t *testing.T) {
	t.Parallel()
	for _, age := range []time.Duration{day, pki.AuthorityLifetime - 60*day} {
		in := install(t, plan())
		_, err := in.renewAfter(t, age)
		require.NoError(t, err)
		in.plan.APINames = []string{"keys.example.org", "2001:db8::1"}
		for _, want := range [][]string{{"ks-api-tls"}, nil} {
			changed, err := in.renewAfter(t, age)
			require.NoError(t, err)
			require.Equal(t, want, changed)
		}
		for _, host := range []string{"keys.example.org", "2001:db8::1", "ks-leader"} {
			in.requireValid(t, "ks-api-tls", host, age)
		}
	}
}

func TestRenewalBeginsInTheLastThird(t *testing.T) {
	t.Parallel()
	p := plan()
	p.AdminLifetime = 9 * time.Minute
	for age, want := range map[time.Duration][]string{
		359 * time.Second: nil,
		6 * time.Minute:   {"ks-admin"},
		400 * day:         renewable,
	} {
		changed, err := install(t, p).renewAfter(t, age)
		require.NoError(t, err)
		require.ElementsMatch(t, want, changed, age)
	}
}

func TestSecretsOfOthersAreNotRenewed(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Plan, *corev1.Secret){
		"given":    func(p *Plan, s *corev1.Secret) { p.Given = []string{s.Name} },
		"not ours": func(_ *Plan, s *corev1.Secret) { s.Labels = nil },
		"owned":    func(_ *Plan, s *corev1.Secret) { s.OwnerReferences = []metav1.OwnerReference{{Name: "other"}} },
		"cert-manager": func(_ *Plan, s *corev1.Secret) {
			s.Annotations = map[string]string{"cert-manager.io/certificate-name": "c"}
		},
		"missing": func(p *Plan, _ *corev1.Secret) { p.APITLS = "deleted" },
	} {
		in := install(t, plan())
		secret := all(t, in.SecretInterface)["ks-api-tls"]
		change(&in.plan, &secret)
		_, err := in.Update(t.Context(), &secret, metav1.UpdateOptions{})
		require.NoError(t, err)
		changed, err := in.renewAfter(t, 300*day)
		require.NoError(t, err, name)
		require.ElementsMatch(t, []string{"ks-admin", "ks-raft-tls"}, changed, name)
	}
}

func TestRenewalNeedsTheSameCA(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	require.NoError(t, in.Delete(t.Context(), "ks-api-ca", metav1.DeleteOptions{}))
	_, err := in.renewAfter(t, day)
	require.ErrorIs(t, err, ErrMissing, "it is reported before anything is due")

	other := all(t, install(t, plan()).SecretInterface)["ks-api-ca"]
	_, err = in.Create(t.Context(), &other, metav1.CreateOptions{})
	require.NoError(t, err)
	changed, err := in.renewAfter(t, 300*day)
	require.ErrorContains(t, err, "did not issue")
	require.Equal(t, []string{"ks-raft-tls"}, changed)
}

func TestRenewalFailsWhenTheCAExpires(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	_, err := in.renewAfter(t, pki.AuthorityLifetime-60*day)
	require.NoError(t, err)
	changed, err := in.renewAfter(t, pki.AuthorityLifetime-10*day)
	require.ErrorContains(t, err, "replace the CA")
	require.Empty(t, changed)
}

func TestNextRunCompletesAnInterruptedRenewal(t *testing.T) {
	t.Parallel()
	for writes := range renewable {
		in := install(t, plan())
		left := writes
		in.api.PrependReactor("patch", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
			left--
			return left < 0, nil, errors.New("interrupted")
		})
		first, err := in.renewAfter(t, 400*day)
		require.ErrorContains(t, err, "interrupted")
		left = len(renewable)
		second, err := in.renewAfter(t, 400*day)
		require.NoError(t, err)
		require.ElementsMatch(t, renewable, append(first, second...))
	}
}
