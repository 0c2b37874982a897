package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/test/timetest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// attentionScenes are the tests that [TestAttentionItemsAsRecorded] runs once more, by the name of
// their record. Any test can be a scene if it raises the same items in every run, and keeps the
// harness's file of tokens.
var attentionScenes = map[string]func(*testing.T){
	"access-broad-grants":      TestPodRuleNamesItsPools,
	"access-certificate":       TestAdminCertificateExpiryWarnsUntilReplaced,
	"access-ignored-entry":     TestAttentionToIgnoredEntries,
	"access-pod-certificate":   TestValidatorCertificateExpiryWarns,
	"access-pod-token":         TestPodTokenExpiryWarnsUntilExtended,
	"access-sign-in":           TestSignInFailuresAreSharedBetweenMembers,
	"access-slowed":            TestLimitedCallerCannotDisplaceTheAuditLog,
	"access-token-in-use":      TestTokenExpiryWarnsOnlyOfLongLivedTokensInUse,
	"access-token-of-pool":     TestUnservedKeysNameTheExpiredToken,
	"access-token-reviews":     TestFailingTokenReviewsAreOneItem,
	"chain-beacon-nodes":       TestAttentionToBeaconNodes,
	"chain-reset":              TestChainResetRaisesOneItem,
	"chain-scenarios":          TestScenariosRaiseExactlyTheirAlarms,
	"chain-source":             TestConfirmChainEndsTheItemOfWaitingKeys,
	"chain-source-keystores":   TestHigherJustifiedEpochWarnsAgainstPodRestarts,
	"chain-source-pools":       TestConfirmChainIsAdvisedForEachPool,
	"chain-source-successor":   TestPoolOwnerIsWarnedOfAFormerPodsKeystores,
	"chain-without-blocks":     TestChainCheckWithoutBlocksNamesTheBeaconNode,
	"clouds":                   TestAttentionToClouds,
	"clouds-full":              TestFullCloudRefusesAtOnceAndIsReported,
	"clouds-suspended":         TestSuspendedIdentityGetsNothingAndNeedsAttention,
	"deposits":                 TestAttentionToDeposits,
	"deposits-bls":             TestAttentionToBLSCredentials,
	"deposits-no-seed":         TestClusterForValidatorsNeedsASeed,
	"deposits-search":          TestSeedSearchReportsAMissingExecutionClient,
	"deposits-seed-use":        TestSignedThirdPartyDepositIsAnItemForADayAndThenANote,
	"deposits-stake-change":    TestIgnoredStakeChangeFailsAndRaisesAnItem,
	"duties":                   TestOverviewShowsChainDutiesOrElseSignatures,
	"duties-blocks":            TestBlocksRaiseItemsAboutPoolsSyncDutiesAndFees,
	"duties-lost-block":        TestLostBlockNamesThePodThatHadItSigned,
	"duties-stopped-pods":      TestPodsThatStopTogetherRaiseOneItemOfEachKind,
	"duties-sync":              TestSyncCommitteeItemNamesItsKeyAndRemedy,
	"duties-twins":             TestTwinFaultNamesItsPodUntilRepaired,
	"duties-wrong-votes":       TestWrongVotesNameThePoolIfNoPodIsKnown,
	"exits-limit":              TestExitLimitCountsEveryKindOfExitOnce,
	"exits-over-limit":         TestExitOverTheDefaultLimitIsCriticalUntilSolved,
	"exits-overdue":            TestExitIsFollowedUntilTheChainShowsIt,
	"exits-refused":            TestRefusedRequestOfTheEjectorNeedsAttention,
	"keys":                     TestAttentionToKeys,
	"keys-elsewhere":           TestKeyThatRunsElsewhereIsNotDisclosed,
	"keys-in-client":           TestKeystoresInAClientAreCritical,
	"keys-in-wrong-pool":       TestKeyWithTheAddressOfAnotherPoolIsNamed,
	"keys-keystores-allowed":   TestLiftedBanOnKeystoresIsShownForADay,
	"keys-offered":             TestAttentionToUnexpectedDeposits,
	"keys-slashed":             TestAttentionToStakes,
	"members":                  TestAttentionToMembers,
	"members-backups":          TestVoterWithoutTheBackupScheduleIsNamed,
	"members-caches":           TestMissingCachesNeedAttention,
	"members-clock":            TestWrongClockRaisesAnItem,
	"members-commits":          TestStalledWritesRaiseOneItem,
	"members-kek":              TestUnavailableKeyEncryptionKeyWarnsOfRestarts,
	"members-links":            TestNodeLearnsOfOneWayLinksAndSlowDisks,
	"members-lost-disks":       TestRecoveryIsAdvisedOnlyAfterQuorumLoss,
	"members-network":          TestMemberOfAnotherNetworkIsNamed,
	"members-peers":            TestOutdatedPeersAreAnItem,
	"members-removed":          TestRemovedNodeSaysSoAndBlamesNoMember,
	"members-reports":          TestAttentionToReportsOfMembers,
	"outage":                   TestPodsAreNotBlamedForAnOutage,
	"outage-after-failure":     TestOutageDoesNotExcuseAnEarlierFailure,
	"pause":                    TestPauseIsRecordedShownAndLimited,
	"pause-by-owner":           TestPodPauseSparesTheNextOwner,
	"pause-keys":               TestAttentionToPausesOfOneKeyAndOfAll,
	"pq-chain":                 TestPQChainThatCannotBeReadIsAnItemOfTheOperator,
	"pq-deadline":              TestPQRegistrationGrowsUrgentWithTheSchedule,
	"pq-pods":                  TestPodsThatWouldStopAtIzarAreListed,
	"validators-lost":          TestPoolThatLosesManyValidatorsIsReported,
	"pq-problems":              TestPQProblemsAreOneItemForEachPoolAndLeaveItsHealth,
	"restore-disputes":         TestAttentionToDisputedPools,
	"restore-kek":              TestAttentionToRestoredKeyEncryptionKeys,
	"restore-redirects":        TestRestoreNamesItsDisputes,
	"signing-confirmation":     TestOverviewShowsHowAttestationsAreConfirmed,
	"signing-proxy-addresses":  TestProxyThatKnowsOneOfThreeNodesIsNamed,
	"signing-refused":          TestRefusedSigningRequestsAreShown,
	"signing-slashable":        TestSlashableItemHasTheTimeOfItsRequest,
	"signing-unverified-votes": TestUnconfirmedVotesAreBlamedOnTheMember,
}

func TestAttentionToIgnoredEntries(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		file := texttest.File(h.T, `{"users":[{"group":"team","role":"viewer","namespaces":[]}]}`)
		users, err := access.OpenUserRoles(file, nil)
		require.NoError(h, err)
		h.change(withPeople(h.T), func(c *api.Config) { c.Access.Users = users })
		h.requireAttention("entry-ignored")
	})
}

func TestAttentionToReportsOfMembers(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		second := facts.NewReports(func() facts.Report {
			return facts.Report{ID: "node-b", Signer: true, Applied: h.node.Applied()}
		}, nil)
		_, exchange := h.withReports(facts.Report{
			Signer:       true,
			Applied:      h.node.Applied(),
			Failing:      map[string]string{facts.AuthoritiesCheck: "one CA signs for members and callers"},
			Backups:      wire.Backups{Ahead: "backup-7"},
			Coverage:     []shares.Coverage{{Pool: "main", Lacking: 2}},
			Chain:        &watcher.Summary{Problem: "the beacon node has no committees"},
			Confirmation: confirm.Report{Needed: 1, Mode: "enforce", Views: []confirm.View{{Host: "a"}}},
		}, func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "b:7500" {
				second.ServeHTTP(w, r)
			} else {
				http.NotFound(w, r)
			}
		})
		exchange()
		h.advance(5 * time.Minute)
		exchange()
		require.ElementsMatch(h, codesOf(h.overview()), []string{
			"certificate-authority", "state-rolled-back", "duties-unknown", "keys-lack-copies", "confirmation-differs",
		})
	})
}

func TestAttentionToUnexpectedDeposits(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := withPools(t)
		h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
		offers := h.admin(http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":1}`, http.StatusOK)
		offer := read[wire.DepositDataPage](t, offers).Deposits[0]
		h.admin(http.MethodPost, "/v1/keys/"+offer.Pubkey+"/retire", `{"reason":"r"}`, http.StatusOK)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveOffers{Found: []*fsmpb.FoundKey{{
			Pubkey: unhex(t, offer.Pubkey),
			Index:  fsm.FirstOfferedIndex,
			Stake: &fsmpb.Stake{
				TxHash: make([]byte, 32), BlockNumber: 9, Credentials: unhex(t, offer.WithdrawalCredentials),
			},
		}}}))
		h.node.AdoptKey(testSeed(), 9)
		require.ElementsMatch(h, codesOf(h.overview()),
			[]string{"retired-key-deposited", "keys-without-pool", "keys-unconfirmed"})
	})
}

func TestAttentionToPausesOfOneKeyAndOfAll(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		key := h.remoteKeys("web", "u1", 1).Keys[0]
		h.pause(`{"pubkeys":["` + key + `"]}`)
		h.pause(`{"all":true}`)
		require.Len(h, h.requireAttention("signing-paused"), 2)
	})
}

func TestAttentionToDisputedPools(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h, sealer, _ := restorable(t)
		h.node.RaiseFeatureLevel()
		allow := func(namespaces ...string) {
			h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: "a", Settings: &fsmpb.PoolSettings{
				WithdrawalAddress: poolAddress[:], AmountGwei: 32e9, Namespaces: namespaces,
			}}))
		}
		allow("ns", "team")
		_, file := h.verifiedBackup(sealer, "/v1/snapshot")
		allow("ns")
		require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
		h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
		h.admin(http.MethodPost, "/v1/restore/confirm",
			`{"number":1,"validatorsStopped":true,"noDeposits":true}`, http.StatusNoContent)
		h.requireAttention("restore-disputes")
	})
}

func TestAttentionToRestoredKeyEncryptionKeys(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.restored("file:lost")
		require.ElementsMatch(h, codesOf(h.overview()),
			[]string{"removed-kek-restored", "restore-unconfirmed"})
	})
}
