-- Created by wkim-mirror beside the tables of schema.sql, if detail_cursors is missing.

-- Equal to `cursors` while the three tables below are as current as the others.
CREATE TABLE detail_cursors (
    slot integer PRIMARY KEY,
    cursor text NOT NULL DEFAULT '',
    generation bigint NOT NULL DEFAULT 0
);

-- A user's profile has channel_type 1, and the uid as its channel_id.
CREATE TABLE channel_profiles (
    slot integer NOT NULL,
    generation bigint NOT NULL,
    channel_id bytea,
    channel_type smallint,
    name bytea NOT NULL,
    avatar bytea NOT NULL,
    extra bytea NOT NULL,
    PRIMARY KEY (channel_id, channel_type)
);

CREATE TABLE group_settings (
    slot integer NOT NULL,
    generation bigint NOT NULL,
    channel_id bytea,
    channel_type smallint,
    owner bytea NOT NULL,
    who_adds text NOT NULL,
    who_sends text NOT NULL,
    max_members bigint NOT NULL,
    PRIMARY KEY (channel_id, channel_type)
);

-- Owners, admins and muted members.
CREATE TABLE member_roles (
    slot integer NOT NULL,
    generation bigint NOT NULL,
    channel_id bytea,
    channel_type smallint,
    uid bytea,
    role text NOT NULL,
    mute_until bigint NOT NULL,
    PRIMARY KEY (channel_id, channel_type, uid)
);
