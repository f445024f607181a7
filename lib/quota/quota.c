#include "quota/quota.h"
#include <string.h>
#include "base/limits.h"

#define RECIPIENT_BYTES_MIN 65536

const struct wk_quota wk_quotas[WK_CLASSES] = {
    [WK_CLASS_UNAUTHENTICATED] = { .cls = WK_CLASS_UNAUTHENTICATED,
                                   .slice_us = 400,
                                   .quiet_slice_us = 1000,
                                   .connection_share = 8,
                                   .spare_connections = 16,
                                   .parse_bytes = 2048,
                                   .transfer_bytes = 4096,
                                   .input_bytes = 4096,
                                   .pong_bytes = 2048 },
    [WK_CLASS_VISITOR] = { .cls = WK_CLASS_VISITOR,
                           .low_priority = true,
                           .shed_first = true,
                           .slice_us = 250,
                           .quiet_slice_us = 250,
                           .connection_share = 4,
                           .slot_connections = 16384,
                           .uid_connections = 8,
                           .request_share = 4,
                           .fanout_share = 32,
                           .webhook_row_share = 8,
                           .webhook_memory_share = 4,
                           .source_cache_share = 4,
                           .source_request_share = 2,
                           .source_queue_share = 2,
                           .source_wait_ms = 3000,
                           .source_answer_bytes = 256 << 10,
                           .unwritten_rows = 131072,
                           .channel_share = 4,
                           .read_share = 10,
                           .read_bytes_per_us = 64,
                           .read_burst_us = 250000,
                           .free_copy_bytes = 512,
                           .paced_frames_per_s = 1000,
                           .parse_bytes = 2048,
                           .transfer_bytes = 4096,
                           .input_bytes = 128 << 10,
                           .pong_bytes = 2048,
                           .linger_ms = 5000,
                           .id_bytes = 255,
                           .event_bytes = 1 << 20 },
    [WK_CLASS_USER] = { .cls = WK_CLASS_USER,
                        .request_share = 2,
                        .request_burst_s = 5,
                        .body_bytes = 2 << 20,
                        .page_items = 200,
                        .page_bytes = 3000000,
                        .response_bytes = 8 << 20,
                        .input_bytes = (1024 + 64) << 10,
                        .pong_bytes = 64 << 10 },
    [WK_CLASS_BACKEND] = { .cls = WK_CLASS_BACKEND },
};

void wk_quota_configure(struct wk_quota table[WK_CLASSES], const wkim_config *cfg)
{
    struct wk_quota *q = &table[WK_CLASS_VISITOR];

    memcpy(table, wk_quotas, sizeof(wk_quotas));
    q->payload_bytes = (uint32_t)wkim_config_int(cfg, "customerService.visitorsMaxPayload");
    q->sends_per_s = (uint64_t)wkim_config_int(cfg, "customerService.visitorsSendPerSecond");
    q->copies_per_s = q->sends_per_s * 1024;
    q->rows_per_s = q->sends_per_s * 16;
    q->bytes_per_s = (uint64_t)wkim_config_int(cfg, "customerService.visitorsBytesPerSecond");
    q->copy_bytes_per_s = q->source_bytes_per_s = q->bytes_per_s * 16;
    q->recipient_bytes_per_s = q->bytes_per_s / 8;
    if (q->bytes_per_s && q->recipient_bytes_per_s < RECIPIENT_BYTES_MIN)
        q->recipient_bytes_per_s = RECIPIENT_BYTES_MIN;

    q = &table[WK_CLASS_USER];
    q->requests_per_s = (uint32_t)wkim_config_int(cfg, "clientApi.requestsPerSecond");

    for (q = table; q < table + WK_UID_CLASSES; q++) {
        q->budgets[WK_BUDGET_SENDS] = (uint64_t)wkim_config_int(cfg, "limits.sendPerSecondPerUser");
        q->budgets[WK_BUDGET_NEW_CHATS] = (uint64_t)wkim_config_int(cfg, "clients.newChatsPerHour");
        q->budgets[WK_BUDGET_UPLOAD_BYTES] = (uint64_t)wkim_config_int(cfg, "files.bytesPerDay");
        q->budgets[WK_BUDGET_REPORTS] = (uint64_t)wkim_config_int(cfg, "clients.reportsPerHour");
        q->budgets[WK_BUDGET_GROUP_ADDS] =
            (uint64_t)wkim_config_int(cfg, "clients.groupAddsPerHour");
        q->budgets[WK_BUDGET_EMPTY_CHATS] =
            (uint64_t)wkim_config_int(cfg, "clients.emptyChatsPerHour");
    }

    q = &table[WK_CLASS_BACKEND];
    q->payload_bytes = (uint32_t)wkim_config_int(cfg, "limits.maxHttpBody");
    q->requests = (uint64_t)wkim_config_int(cfg, "limits.maxHttpRequests");
    q->memory_bytes = (uint64_t)wkim_config_int(cfg, "limits.maxHttpMemory");
    q->connections = (uint64_t)wkim_config_int(cfg, "limits.maxHttpConnections");

    const uint32_t unacked = (uint32_t)wkim_config_int(
        cfg,
        wkim_config_is_set(cfg, "limits.maxUnacked") ? "limits.maxUnacked" : "userMsgQueueMaxSize");
    for (q = table; q < table + WK_CLASSES; q++) {
        q->unacked = unacked ? unacked : WK_CONN_UNACKED_MAX;
        q->unacked_burst = unacked ? unacked : WK_CONN_UNACKED_BURST;
        q->unacked_bytes = WK_CONN_UNACKED_BYTES_MAX;
    }
}
