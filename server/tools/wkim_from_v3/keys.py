"""The settings of WuKongIM 3.4.6 that are not carried. v3_keys.def has those that are, and settings.py decides on the
deletion of old messages and on plugins. A key that is in none of these places gets a warning."""

from __future__ import annotations

# Clients and back-ends notice no loss without these. They tune WuKongIM's own machinery or its diagnostics, or belong to
# a feature whose main key is in the next table. A list of one node is no cluster.
SECTIONS = {
    "mqtt": """
        listen_addr namespace max_connections max_subscriptions workers max_packet_bytes session_expiry_limit_sec
        quota_messages quota_bytes storage_node_bytes storage_cluster_bytes window_limit""",
    "cluster": """
        start_timeout id hash_slot_count slot_tick_interval slot_election_tick slot_heartbeat_tick
        slot_log_compaction_enabled slot_log_compaction_trigger_entries slot_log_compaction_check_interval
        channel_reactor_count channel_store_append_workers channel_store_append_batch_max_wait
        channel_store_apply_workers channel_rpc_workers channel_rpc_batch_max_items max_channels
        channel_append_batch_max_records channel_append_batch_max_wait channel_append_batch_adaptive_flush
        channel_append_batch_cold_max_wait channel_follower_recovery_probe_interval
        channel_follower_recovery_probe_jitter node_health_report_interval node_health_report_ttl
        commit_coordinator_sync commit_coordinator_flush_window commit_coordinator_max_requests
        commit_coordinator_max_records commit_coordinator_max_bytes commit_coordinator_shards
        storage_disk_slow_threshold nodes""",
    "channel_migration": """
        enable scan_interval scan_limit max_pages_per_tick max_tasks_per_tick task_limit""",
    "channel": """
        message_retention_scan_interval message_retention_channel_batch_size message_retention_max_trim_messages
        message_retention_max_trim_bytes large_group_subscriber_threshold""",
    "bench": """
        api_token api_max_batch_size api_max_payload_bytes""",
    "prometheus": """
        query_base_url binary_path listen_addr data_dir retention_time retention_size scrape_interval scrape_targets""",
    "top": """
        api_enable collect_interval history_window""",
    "diagnostics": """
        enable attempt_link_enable rpc_sample_every buffer_size sample_rate slow_threshold_ms error_sample_rate
        deep_sample_rate deep_slow_threshold_ms deep_max_items_per_batch debug_matches""",
    "gateway": """
        gnet_multicore gnet_num_event_loop runtime_async_send_workers runtime_async_send_queue_capacity
        runtime_async_auth_workers runtime_async_auth_queue_capacity runtime_async_pool_release_timeout
        default_session_async_send_batch_max_wait default_session_async_send_batch_max_records
        default_session_async_send_batch_max_bytes send_timeout listeners.name listeners.transport
        listeners.protocol listeners.path""",
    "message": """
        permission_cache_ttl""",
    "presence": """
        activation_timeout touch_flush_interval touch_batch_size touch_max_routes_per_flush route_ttl""",
    "channel_append": """
        shard_count advance_pool_size effect_pool_size recipient_authority_dispatch_concurrency""",
    "delivery": """
        fanout_page_size push_batch_size pending_ack_ttl pending_ack_max_per_session event_queue_size
        recipient_worker_concurrency""",
    "webhook": """
        queue_size online_status_batch_max_items online_status_batch_max_wait retry_max_attempts""",
    "plugin": """
        socket_path sandbox_dir state_dir hot_reload fail_open persist_after_queue_size persist_after_workers""",
    "log": """
        dir compress console""",
}
HARMLESS = {f"{section}.{key}" for section, keys in SECTIONS.items() for key in keys.split()}

# We have no counterpart of these. Each has the values that change nothing, and the advice for any other.
MEANINGFUL: dict[str, tuple[tuple[object, ...], str]] = {
    "mqtt.enable": ((False,), "libwkim has no MQTT, so those clients need another broker"),
    "bench.api_enable": ((False,), "libwkim has no /bench routes, and its load tool is wkload"),
    "prometheus.enable": ((False,), "libwkim starts no Prometheus, so let your own scrape /metrics"),
    "delivery.enable": ((True,), "libwkim always delivers messages to connected clients"),
    "message.system_uid": (("", "____system"), "the system account is ____system; add yours with /user/systemuids_add, and send it as from_uid"),
    "message.system_device_id": (("", "____device"), "the system device is ____device; send that, or enforce: false"),
    "message.cmd_channel_suffix": (("", "____cmd"), "the suffix is always ____cmd, so change the programs that name it"),
}
