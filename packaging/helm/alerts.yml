# Alert rules for Prometheus. prometheus.yml shows the labels that they need.
#
# The members judge their present state, with the rules of diskvctl status, and export the result as flags and as
# diskv_finding. These rules add only what needs a view over time or over all targets. Releases before 0.4
# lack diskv_finding, so some rules also read the plain metrics.
groups:
  - name: diskv
    rules:
      - alert: DiskvNoLeader
        expr: count by (job, group) (up{job=~".*diskv.*", job!~".*diskv.?proxy.*"}) unless on (job, group) diskv_leading == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} has no leader and answers nothing."
          description: Run diskvctl status, and start the missing members.

      # Service discovery drops the targets of deleted pods, and then no other rule has data.
      - alert: DiskvTargetsVanished
        expr: |
          count by (job, group) (last_over_time(up{job=~".*diskv.*", job!~".*diskv.?proxy.*"}[1d])) unless on (job, group) up
          or on () absent(up{job=~".*diskv.*", job!~".*diskv.?proxy.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no target of diskv{{ with $labels.job }} in group {{ $labels.group }} of {{ . }}{{ end }}."
          description: Check the members and the discovery of targets. After the planned end of a group, silence this for a day.

      - alert: DiskvGroupAtRisk
        expr: max by (job, group) (diskv_can_lose_members and diskv_members > 1) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} stops after one more failure."
          description: Run diskvctl status, and repair the members that it names.

      - alert: DiskvDiskHangs
        expr: diskv_finding{kind="disk_hangs"}
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs or fails, so that member cannot vote."
          description: Check the disk, and stop no other member meanwhile. See docs/troubleshooting.md#a-member-does-not-count.

      - alert: DiskvCopyFails
        expr: diskv_finding{kind="copy_fails"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that a member cannot copy the data of its group."
          description: Run diskvctl status, which has the cause. See docs/troubleshooting.md#a-member-does-not-count.

      - alert: DiskvMemberBehind
        expr: max by (job, group) (diskv_finding{kind="member_behind"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member of group {{ $labels.group }} of {{ $labels.job }} copies a snapshot, or is more than 10 seconds behind."
          description: Run diskvctl status, which names it. Check its free disk space, its CPU and its network.

      - alert: DiskvStateDiffers
        expr: diskv_state_differs == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that the states of members differ."
          description: See docs/troubleshooting.md#members-that-differ.

      - alert: DiskvFilesDamaged
        expr: diskv_files_damaged == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged files, and has not repaired them yet."
          description: Do not stop it. See docs/troubleshooting.md#damaged-files.

      - alert: DiskvValuesLost
        expr: diskv_finding{kind="values_lost"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged values that no other member has supplied."
          description: Run diskvctl status, which names the keys. See docs/values-on-disk.md#damage.

      - alert: DiskvSpillFails
        expr: diskv_finding{kind="spill_fails"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write value files, so its writes stop when its memory is full."
          description: Check its disk. diskvctl status has the error.

      - alert: DiskvDiskFull
        expr: diskv_disk_low == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses growing writes for lack of disk space."
          description: Free space on the disk that diskvctl doctor names.

      # It does not wait, because an undo has a deadline.
      - alert: DiskvMassDeletion
        expr: max by (job, group) (diskv_mass_deletion_keys) > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            Clients have deleted {{ $value | printf "%.0f" }} keys of group {{ $labels.group }} of {{ $labels.job }}
            {{- range printf "max(diskv_mass_deletion_timestamp_seconds{job=%q,group=%q})" $labels.job $labels.group | query }}
            at {{ .Value | humanizeTimestamp }}{{ end }}.
          description: >-
            Run diskvctl status, which names the client and the diskvctl undo that reverts it.
            {{- range printf "max(diskv_mass_deletion_undo_deadline_seconds{job=%q,group=%q} > 0)" $labels.job $labels.group | query }}
            Without an archive, that works until {{ .Value | humanizeTimestamp }}.{{ end }}

      - alert: DiskvMemberDown
        expr: up{job=~".*diskv.*", job!~".*diskv.?proxy.*"} == 0 or (diskv_ready == 0 unless diskv_joining == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down or not ready."
          description: Run diskvctl status for the reason.

      - alert: DiskvFilesRepaired
        expr: increase(diskv_file_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged files from its memory."
          description: Find the cause. See docs/troubleshooting.md#damaged-files.

      - alert: DiskvScrubOverdue
        expr: diskv_finding{kind="scrub_overdue"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not verified its files for a day."
          description: Run diskvctl scrub, which shows the cause.

      - alert: DiskvCertificateExpiresSoon
        expr: diskv_certificate_expiry_timestamp_seconds - time() and diskv_certificate_expires_soon == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: Replace the file that diskvctl doctor names. No restart is needed.

      - alert: DiskvDiskFillsUp
        expr: predict_linear(diskv_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          description: Free space on the disk, or enlarge it.

      - alert: DiskvMemoryNearlyFull
        expr: |
          max by (job, group) (diskv_finding{kind=~"memory_nearly_full|memory_full"}) or (
            max by (job, group) (diskv_memory_used_bytes / (diskv_memory_limit_bytes > 0)) > 0.9
            unless on (job, group) increase(diskv_evicted_keys_total[1d]) > 0
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} uses over 90 % of its memory, and does not evict."
          description: Delete keys, or raise --max-memory on every member. If a list is the cause, diskvctl status prints a command that moves it to disk.

      - alert: DiskvCommandsOverLimit
        expr: max without (kind, class) (diskv_finding{kind="commands_over_limit"}) or increase(diskv_commands_over_limit_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused commands for their time or memory."
          description: Its log names them. Raise command-time-limit or --max-memory, or split the work.

      - alert: DiskvSlowDisk
        expr: |
          max without (kind, class) (max_over_time(diskv_finding{kind="disk_slow"}[5m]))
          or rate(diskv_log_slow_syncs_total[5m]) / rate(diskv_log_sync_seconds_count[5m]) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The fsync latency of {{ $labels.instance }} is high."
          description: Remove other load from the disk, or move --dir to a local SSD.

      - alert: DiskvSlowWrites
        expr: histogram_quantile(0.99, sum by (job, group, le) (rate(diskv_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} takes over 250 ms for 1 % of its writes."
          description: Run diskvctl top, which names the slowest stage.

      # A change of the voters begins a new term, which is no fault.
      - alert: DiskvFrequentElections
        expr: |
          max by (job, group) (
            increase(diskv_leader_changes_total[1h]) - (increase(diskv_member_changes_total[1h]) or 0 * diskv_leader_changes_total)
          ) > 5
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} changed its leader more than 5 times in an hour."
          description: Look for stalls of the network or a disk, or raise --election-timeout.

      # The other members report the loss, so the rule also holds for a pod with a new address.
      - alert: DiskvDiskWasLost
        expr: max by (job, group, member) (max_over_time(diskv_member_disk_lost_timestamp_seconds[1d])) > time() - 86400
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of group {{ $labels.group }} of {{ $labels.job }} lost its data within the last day."
          description: The member recovers by itself. Find the cause in its messages, and check the disk or the volume.

      - alert: DiskvJoinStuck
        expr: max by (job, group) (diskv_members_joining) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A new member of group {{ $labels.group }} of {{ $labels.job }} has not caught up within an hour."
          description: Run diskvctl status for its progress. Start the member, or remove it with diskvctl member remove.

      - alert: DiskvMigrationStuck
        expr: count by (job, group) (diskv_shards_awaited > 0 and changes(diskv_shards_awaited[15m]) == 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} waits for shards that do not arrive."
          description: Run diskvctl doctor. The sending group may be down, or the memory of this one full.

      - alert: DiskvArchiveLags
        expr: max by (job, group) (diskv_finding{kind="archive_lags"} or (diskv_archive_lag_seconds > 60 and diskv_leading == 1))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} has not archived its newest writes."
          description: Run diskvctl doctor, which shows the error of the store.

      - alert: DiskvArchiveFails
        expr: max without (kind, class) (diskv_finding{kind="archive_fails"}) or increase(diskv_archive_failures_total[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to use the archive."
          description: Check the store of --archive and its credentials.

      - alert: DiskvArchiveGap
        expr: increase(diskv_archive_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has left a gap in the archive."
          description: No restore reaches a time within the gap. Check why the store was slow or down.

      - alert: DiskvSourceStopped
        expr: max by (job, group) (diskv_source_stopped) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} has stopped following its source, and its data grows old."
          description: Run diskvctl doctor for the cause. Fix it, and repeat REPLICAOF.

      # A full copy is no fault while it advances, unless it keeps beginning anew.
      - alert: DiskvSourceLinkDown
        expr: |
          max by (job, group) (diskv_source_link_up) == 0
          unless on (job, group) diskv_source_stopped == 1
          unless on (job, group) (changes(diskv_source_copied_bytes[5m]) > 0 and resets(diskv_source_copied_bytes[1h]) < 3)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} has not received the stream of its source for 10 minutes."
          description: Run diskvctl doctor for the cause. If the source has moved, name its new address with REPLICAOF.

      - alert: DiskvWayBackClosed
        expr: max by (job, group) (diskv_finding{kind="way_back_closed"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The old primary no longer follows group {{ $labels.group }} of {{ $labels.job }}, so the move cannot be reversed."
          description: Run diskvctl status or diskvctl migrate status. Both name the key that the old primary cannot load, or another cause, and the next step.

      - alert: DiskvIndexesPaused
        expr: max by (job, group) (diskv_finding{kind="indexes_paused"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} has paused a search index at its memory limit, so its searches fail."
          description: Delete keys, raise --max-memory on every member, or drop the index.

      - alert: DiskvDocumentsLeftOut
        expr: max by (job, group, db, index) (diskv_search_index_failures) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Searches in the index {{ $labels.index }} of group {{ $labels.group }} of {{ $labels.job }} miss {{ $value }} documents."
          description: Compare the documents with the schema in FT.INFO. A field has a value of the wrong type, or a document is too large.

      # A burst that its workers absorb within half an hour raises no alert. Sorted sets and streams
      # without consumer groups often grow on purpose: name those that are queues in the setting metrics-keys.
      - alert: DiskvQueueGrows
        expr: |
          max by (job, group) (diskv_longest_queue_length{type="list"} > 100000 and delta(diskv_longest_queue_length[10m]) > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The longest list of group {{ $labels.group }} of {{ $labels.job }} keeps growing, and has {{ $value }} elements."
          description: Run diskvctl top, which names it. Check its workers. See docs/oncall.md.

      - alert: DiskvListedQueueGrows
        expr: max by (job, group, db, key) (diskv_key_backlog > 1000 and delta(diskv_key_backlog[10m]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.key }} of group {{ $labels.group }} of {{ $labels.job }} keeps growing, and has {{ $value }} jobs."
          description: Check its workers. diskvctl top shows its growth, and who sends the most. See docs/oncall.md.

      # Every kind without a rule of its own, also those of later releases.
      - alert: DiskvFinding
        expr: |
          diskv_finding{
            kind!~"state_differs|files_damaged|files_repaired|scrub_overdue|disk_full|disk_slow|values_lost|spill_fails",
            kind!~"memory_full|memory_nearly_full|indexes_paused|commands_over_limit|certificate_expires",
            kind!~"archive_lags|archive_fails|source_stopped|source_link_down|way_back_closed",
            kind!~"disk_hangs|copy_fails|member_behind|mass_deletion|password_file_ignored"
          }
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports the {{ $labels.class }} {{ $labels.kind }}."
          description: Run diskvctl status for the cause and the next step.

  - name: diskv-proxy
    rules:
      - alert: DiskvProxyDown
        expr: up{job=~".*diskv.?proxy.*"} == 0 or diskv_proxy_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The proxy {{ $labels.instance }} is down, or finds no ready member."
          description: Its log has the cause for each member. If diskvctl status finds the group up, check --members and the network of the proxy.

      - alert: DiskvProxyFailsCommands
        expr: increase(diskv_proxy_unknown_results_total[5m]) + increase(diskv_proxy_refused_commands_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The proxy {{ $labels.instance }} has answered commands with errors of its own."
          description: Its log has the causes. A write that got UNKNOWNRESULT may have run. See docs/connecting.md.

      - alert: DiskvProxyClosesClients
        expr: increase(diskv_proxy_evicted_connections_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The proxy {{ $labels.instance }} has closed connections to free their memory."
          description: Find the client that does not read its replies, or raise --max-buffers.

      - alert: DiskvProxyMissedMessages
        expr: increase(diskv_proxy_subscriber_gaps_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Subscribers behind the proxy {{ $labels.instance }} may have missed messages."
          description: The proxy closes their connections, as a failure of Redis would. Check that they have connected again.
