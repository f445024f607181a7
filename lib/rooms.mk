# Rooms of libwkim: name, layer, rooms it may include.  Read by the Makefile and by test/tidy.
# A name with a slash is a part of the room before it: it may also include that room's internal.h.
# A folder without a layer of its own (http/api) belongs to the room above it.
# A room includes only rooms listed here for it (all of a lower layer) and its own headers.
ROOMS := base quota crypto raft wal shard peer proto store members bundle foreign loop session cluster backup backup/job control link config \
	im im/channel im/files im/files/calls im/owner im/records im/user im/conversation im/command im/deliver im/message im/event im/history im/holder im/feed im/update im/group im/import im/search im/push im/erasure im/people im/view im/told im/remind im/machine \
	hook node node/conn node/api node/api/files node/files node/health node/jobs node/settings node/offline \
	node/backup node/directory node/notify node/peers node/recovery node/removal node/send node/service node/support \
	net listen sim sim/api \
	jwt config/load outbound remote registry plugin fulltext http http/api http/auth http/client http/health http/manager http/metrics http/transfer http/validate service
# Only wkim_service and wkim_config_load need these.  libwkim-node lacks them.
SERVICE_ROOMS := jwt config/load outbound remote registry plugin fulltext http service

LAYER_base    := 0
LAYER_net     := 2
LAYER_crypto  := 1
LAYER_raft    := 1
LAYER_wal     := 1
LAYER_shard   := 1
LAYER_config  := 1
LAYER_quota   := 2
LAYER_peer    := 2
LAYER_proto   := 2
LAYER_store   := 2
LAYER_members := 2
LAYER_bundle  := 3
LAYER_foreign := 4
LAYER_loop   := 2
LAYER_session := 3
LAYER_cluster := 3
LAYER_backup  := 5
LAYER_link    := 4
LAYER_control := 4
LAYER_im      := 4
LAYER_hook    := 4
LAYER_im/channel      := 5
LAYER_im/owner        := 5
LAYER_im/records      := 5
LAYER_im/conversation := 6
LAYER_im/files        := 6
LAYER_im/files/calls  := 9
LAYER_im/user         := 6
LAYER_im/search       := 10
LAYER_im/command      := 7
LAYER_im/deliver      := 7
LAYER_im/message      := 8
LAYER_im/event        := 9
LAYER_im/history      := 10
LAYER_im/told         := 9
LAYER_im/holder       := 9
LAYER_im/update       := 10
LAYER_im/push         := 10
LAYER_im/feed         := 10
LAYER_im/group        := 11
LAYER_im/import       := 11
LAYER_im/erasure      := 11
LAYER_im/people       := 11
LAYER_im/view         := 11
LAYER_im/remind       := 10
LAYER_im/machine      := 12
LAYER_node    := 13
LAYER_node/conn := 14
LAYER_node/api  := 14
LAYER_node/offline := 14
LAYER_sim       := 4
LAYER_sim/api   := 15
LAYER_listen    := 15
LAYER_jwt := 5
LAYER_config/load := 6
LAYER_outbound := 16
LAYER_remote   := 17
LAYER_registry := 17
LAYER_plugin   := 17
LAYER_fulltext := 17
LAYER_http     := 18
LAYER_service  := 19

# make layers also checks the symbols that each object uses.  These files have another layer than their folder:
# all parts of the node send requests through api.c, and these two are clients of the API.
PART_OF_node/api/api := node
PART_OF_node/removal/eraser := node/api
PART_OF_node/recovery/merge := node/api
# The only upward calls: these files create, stop and free these modules.
OWNED_BY_node/settings/plain := outbound
OWNED_BY_node/api/files/import_files := outbound
OWNED_BY_node/files/objects := outbound
OWNED_BY_node/node := node/conn node/api listen
OWNED_BY_node/stop := node/conn node/api listen

USES_base    :=
USES_net     := config
USES_crypto  := base
USES_raft    := base
USES_wal     := base
USES_shard   := base
USES_config  := base
USES_quota   := base config
USES_peer    := base crypto
USES_proto   := base
USES_store   := base
USES_members := base raft
USES_bundle  := base crypto proto
USES_foreign := base bundle
USES_loop   := base shard
USES_session := base crypto proto
USES_cluster := base quota shard raft wal proto store
USES_backup  := base config proto wal store cluster im
USES_link    := base crypto quota net shard loop peer cluster
USES_control := base shard raft store cluster members
USES_im      := base quota shard proto store cluster crypto
USES_im/channel      := base quota crypto shard proto store cluster im
USES_im/files        := base crypto shard proto store cluster im im/channel
USES_im/files/calls  := base shard proto store cluster im im/channel im/files im/message
USES_im/owner        := base quota shard proto store cluster im
USES_im/records      := base shard proto store cluster im
USES_im/conversation := base shard proto store cluster im im/channel
USES_im/user         := base shard proto store cluster im im/channel im/owner
USES_im/search       := base shard proto store cluster im im/event im/channel
USES_im/command      := base shard proto store cluster im im/channel im/conversation
USES_im/deliver      := base shard proto store cluster im im/channel im/owner im/user im/conversation
USES_im/message      := base quota crypto shard proto store cluster im im/files im/channel im/user im/command im/deliver
USES_im/event        := base shard proto store cluster im im/channel im/deliver im/message
USES_im/history      := base shard proto store cluster im im/files im/channel im/deliver im/event im/message
USES_im/push         := base shard proto store cluster im im/channel im/conversation im/user im/deliver im/message im/event im/told
USES_im/feed         := base shard proto store cluster im im/channel im/event
USES_im/holder       := base shard proto store cluster im im/channel im/owner im/user im/deliver
USES_im/update       := base crypto shard proto store cluster im im/files im/channel im/deliver im/message im/event im/user im/conversation
USES_im/group        := base shard proto store cluster im im/channel im/deliver im/message im/history im/update
USES_im/import       := base shard proto store cluster im im/channel im/user im/conversation im/command im/message im/event \
	im/records im/update
USES_im/erasure      := base shard proto store cluster im im/files im/channel im/conversation im/event im/user im/message im/history im/update
USES_im/people       := base crypto shard proto store cluster im im/channel im/conversation im/user im/deliver im/message im/update
USES_im/view         := base shard proto store cluster im im/channel im/message im/event im/history im/update
USES_im/told         := base shard proto store cluster im im/channel im/conversation im/message
USES_im/remind       := base shard proto store cluster im im/channel im/message im/event im/told
USES_im/machine      := base quota shard proto store cluster im im/files im/channel im/owner im/user im/conversation im/command im/deliver im/message im/push \
	im/files/calls im/event im/feed im/update im/group im/history im/holder im/import im/records im/erasure im/people im/search im/view im/remind im/told
USES_hook    := base quota shard proto store
USES_node    := base quota net crypto raft wal shard peer proto store loop session cluster link control members config im im/files im/channel im/message im/event im/feed im/update im/erasure im/import im/remind hook backup
USES_listen  := base crypto quota proto net node
USES_node/conn := base net crypto shard proto loop session cluster im im/owner node
USES_node/api  := base quota config crypto shard proto store cluster im im/files im/erasure im/event im/feed im/update im/import im/records im/search bundle foreign backup node im/conversation im/channel im/history
USES_node/offline := base proto wal store cluster backup im im/channel im/records node
USES_sim       := base shard wal store cluster
USES_sim/api   := base config im node sim
USES_jwt := base crypto im
USES_config/load := jwt base crypto config net
# HTTP and the outbound transports reach the node through the public API, and through
# stages.h, relay.h and scrub.h of node/.
USES_outbound := base net peer link crypto proto node
USES_registry := base crypto outbound node
USES_remote   := base node outbound
USES_http     := remote jwt base crypto proto link quota net config config/load outbound node listen plugin fulltext backup
USES_plugin   := base im/deliver node outbound
USES_fulltext := base quota crypto proto cluster members im node
USES_service  := jwt base net store config config/load listen node outbound registry http plugin fulltext

# Third-party headers a room may include, beside libc and pthread (shell patterns).
# Intrinsics stand behind a run-time check of the processor.
THIRD_base   := nmmintrin.h immintrin.h arm_neon.h jansson.h ftw.h utf8proc.h
THIRD_crypto := openssl/* immintrin.h
THIRD_proto  := jansson.h
THIRD_hook   := jansson.h zlib.h
THIRD_backup := snappy-c.h jansson.h fnmatch.h xxhash.h spawn.h
THIRD_store  := rocksdb/c.h
THIRD_cluster := sys/param.h
THIRD_im/channel := sys/param.h
THIRD_im/conversation := sys/param.h
THIRD_im/history := sys/param.h
THIRD_im/remind := sys/param.h
THIRD_bundle := jansson.h zlib.h openssl/evp.h
THIRD_foreign := snappy-c.h jansson.h
THIRD_node := sys/param.h jansson.h sys/sendfile.h
THIRD_node/api := jansson.h
THIRD_loop  := event2/*
THIRD_listen := event2/* openssl/* libwebsockets.h zlib.h
THIRD_link  := openssl/*
THIRD_jwt := cjose/* openssl/* jansson.h
THIRD_config/load := yaml.h jansson.h openssl/*
THIRD_outbound := curl/* event2/* nghttp2/* openssl/* protobuf-c/* *.pb-c.h jansson.h
THIRD_remote := sys/param.h
THIRD_registry := jansson.h
THIRD_plugin := event2/* openssl/evp.h *.pb-c.h jansson.h
THIRD_http := curl/* event2/* openssl/* jansson.h fnmatch.h sys/sendfile.h zlib.h
THIRD_fulltext := jansson.h sqlite3.h
THIRD_service := jansson.h
