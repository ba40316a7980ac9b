package shortage

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/request"
)

func TestSecondStepsPassFromTheirLevelOn(t *testing.T) {
	const always, lately, never = release.DrainingWorkers, release.EverySecondStep, release.Current + 1
	for line, first := range map[string]release.Level{
		`SADD _kombu.binding.celery q`:                                         always,
		`SADD _kombu.binding.celery q; SADD _kombu.binding_permanent.celery q`: lately,
		`ZADD app:_kombu.binding_deadlines GT 1 celery.pidbox`:                 lately,
		`ZADD _kombu.binding.celery 1 q`:                                       lately,
		`SADD _kombu.other q`:                                                  never,
		`HSET unacked tag {LARGE}`:                                             always,

		`LPUSH celery {"retries":1,"delivery_tag":"1"}`:                        always,
		`LPUSH celery {LARGE,"retries":1,"delivery_tag":"1"}`:                  lately,
		`RPUSH celery {LARGE,"redelivered":true,"delivery_tag":"1"}`:           lately,
		`LPUSH celery {LARGE,"retries":0,"parent_id":null,"delivery_tag":"1"}`: never,
		`LPUSH celery {"retries":0,"parent_id":"7","delivery_tag":"1"}`:        never,

		`ZADD retry 1 {"retry_count":0}`:                             always,
		`ZADD retry 1 {LARGE,"retry_count":0}`:                       lately,
		`ZADD dead 1 {LARGE,"retry_count":25}`:                       lately,
		`LPUSH queue:a {LARGE,"retry_count":0}`:                      lately,
		`RPUSH queue:a {LARGE,"jid":"1","enqueued_at":5}`:            lately,
		`LPUSH queue:a {"created_at":5000,"enqueued_at":6000}`:       always,
		`LPUSH queue:a {LARGE,"created_at":5000,"enqueued_at":6000}`: lately,
		`LPUSH queue:a {"created_at":5000,"enqueued_at":5999}`:       lately,
		`LPUSH queue:a {"created_at":5.0,"enqueued_at":5.01}`:        lately,
		`LPUSH queue:a {"created_at":5000,"enqueued_at":4000}`:       lately,
		`LPUSH queue:a {"created_at":5000,"enqueued_at":5009}`:       never,
		`LPUSH queue:a {LARGE,"created_at":5000,"enqueued_at":5000}`: never,
		`LPUSH queue:a {"created_at":5000}`:                          never,
	} {
		whole := strings.ReplaceAll(line, "LARGE", `"args":"`+strings.Repeat("x", searchedBytes)+`"`)
		for _, level := range []release.Level{release.Seventh, release.Eighth} {
			full, free := memoryOf(limit+1), memoryOf(0)
			full.Level = level
			free.Level = level
			require.Equal(t, level < first, check(t, full, false, request.Command{}, whole).Refuses(), "full memory at %v: %s", level, line)
			require.Equal(t, level < first, check(t, free, false, request.Command{LowDisk: true}, whole).Refuses(), "a low disk at %v: %s", level, line)
		}
	}
}

func TestAScriptMayDeclareAQueueOfCelery(t *testing.T) {
	for _, level := range []release.Level{release.Seventh, release.EverySecondStep} {
		full, free := drawn(0), memoryOf(0)
		full.Level = level
		free.Level = level
		for _, r := range []*run{begin(full, ScriptFacts{}), begin(free, ScriptFacts{LowDisk: true})} {
			require.Equal(t, level == release.Seventh, r.call(t, "SADD _kombu.binding.celery.pidbox q") != "")
			require.Equal(t, level == release.Seventh, r.call(t, "ZADD _kombu.binding_deadlines GT 1 celery.pidbox") != "")
			require.NotEmpty(t, r.call(t, "SADD other q"))
			if level == release.EverySecondStep {
				put(r.space, "_kombu.binding_deadlines", 100)
				r.RecordChange()
				require.Empty(t, r.CheckEnd([]byte("_\r\n")), "although no key is smaller")
			}
		}
	}
}

func TestStalledProducersLeaveHalfOfTheReserveToWorkers(t *testing.T) {
	const stalled, due = `SADD queues a; LPUSH queue:a {"created_at":5000,"enqueued_at":5100}`, `LPUSH queue:a {"created_at":5000,"enqueued_at":6000}`
	require.False(t, check(t, drawn(drainReserveBytes/4), false, request.Command{}, stalled).Refuses())
	require.True(t, check(t, drawn(drainReserveBytes*3/4), false, request.Command{}, stalled).Refuses())
	require.False(t, check(t, drawn(drainReserveBytes*3/4), false, request.Command{}, due).Refuses())
}
