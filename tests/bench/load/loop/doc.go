// Package loop generates a closed-loop load on a key/value store. Each client sends its
// next requests after it has received the last replies.
//
// Guarantees:
//
//   - Every request is counted as a success, an error or a redirection. Redirected
//     requests are sent again.
//   - After the warm-up everything counts, from the first request to the last reply.
//   - The latency of a request begins with the write of its whole pipeline, and ends with
//     the read of its own reply. HDR histograms record it with three digits, up to a minute.
//
// A closed loop underestimates stalls. The clients send nothing to a stalled server, so a
// stall counts once for each client and pipeline. It does not count for each request that
// would have arrived. With [Options.Rate] it does, because a request that is late counts from its planned time.
//
//	report, err := loop.Run(ctx, loop.Options{Addrs: addrs, Clients: 50, Pipeline: 16, ...})
package loop
