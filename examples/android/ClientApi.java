// Connects WuKongIM's Android SDK to the client API, as docs/features/mobile.md describes.
// Call `new ClientApi(url, uid, token, preferences).install()` before connecting. The token is for device flag 0.
// Uploads and settings are left out, and so are further pages of an emoji with over 200 users.
import android.content.SharedPreferences;
import android.database.Cursor;
import android.util.Base64;
import android.util.Log;
import com.xinbida.wukongim.*;
import com.xinbida.wukongim.entity.*;
import com.xinbida.wukongim.manager.*;
import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Consumer;
import org.json.*;

public final class ClientApi {
    private final MsgManager messages = WKIM.getInstance().getMsgManager();
    private final ConversationManager conversations = WKIM.getInstance().getConversationManager();
    private final Executor worker = Executors.newSingleThreadExecutor();
    private final String url, uid, token;
    private final SharedPreferences saved; // This user's epoch and cursors, and nothing else.
    private String epoch;

    public ClientApi(String url, String uid, String token, SharedPreferences saved) {
        this.url = url; this.uid = uid; this.token = token; this.saved = saved;
    }

    public void install() {
        conversations.addOnSyncConversationListener((seqs, count, version, done) ->
            run(() -> sync(seqs, count, version), done::onBack));
        messages.addOnSyncChannelMsgListener((id, type, start, end, limit, mode, done) -> run(() -> {
            JSONObject page = history(new WKChannel(id, type), start, end, limit, mode);
            WKSyncChannelMsg result = new WKSyncChannelMsg();
            result.more = page.getInt("more");
            result.messages = uncached(page.getJSONArray("messages"));
            return result;
        }, done::onBack));
        WKIM.getInstance().getCMDManager().addCmdListener("client-api", cmd -> {
            if (cmd.cmdKey.equals("messageRevoke") || cmd.cmdKey.equals("messageUpdated")) refresh(channel(cmd.paramJsonObject));
        });
    }

    /** Call this when the user opens a chat. */
    public void refresh(WKChannel channel) { run(() -> follow(channel), done -> {}); }

    private WKSyncChat sync(String seqs, int count, long version) throws Exception {
        List<JSONObject> rows = new ArrayList<>();
        for (int page = 1; rows.size() == 100 * (page - 1); page++) {
            rows.addAll(objects(new JSONArray(post("/conversation/sync", new JSONObject().put("version", version)
                .put("last_msg_seqs", seqs).put("msg_count", count).put("page", page).put("page_size", 100)))));
        }
        if (epoch != null && !epoch.equals(saved.getString("epoch", "0"))) {
            messages.clearAll();
            conversations.clearAll();
            saved.edit().clear().putString("epoch", epoch).apply();
            return sync("", count, 0);
        }
        WKSyncChat result = new WKSyncChat();
        result.conversations = new ArrayList<>();
        for (JSONObject row : rows) {
            WKChannel channel = channel(row);
            delete(cached(channel).headMap(row.getLong("deleted_to_seq") + 1));
            if (row.getInt("is_deleted") == 1) {
                conversations.deleteWitchChannel(channel.channelID, channel.channelType);
                continue;
            }
            boolean known = !cached(channel).isEmpty();
            messages.saveSyncChannelMSGs(uncached(row.getJSONArray("recents")));
            if (known) follow(channel);
            result.conversations.add(copy(row, new WKSyncConvMsg(), "channel_id", "channel_type", "unread",
                "timestamp", "last_msg_seq", "last_client_msg_no", "version"));
        }
        return result; // The SDK stores the version, so this comes last.
    }

    private Void follow(WKChannel channel) throws Exception {
        String key = channel.channelType + ":" + channel.channelID;
        JSONObject page;
        do {
            page = new JSONObject(post("/channel/messageupdates", at(channel).put("update_cursor", saved.getString(key, ""))
                .put("include", new JSONArray().put("reactions").put("deletions"))));
            TreeMap<Long, String> cached = cached(channel);
            if (page.getBoolean("reset_required")) reload(channel, cached);
            for (JSONObject message : objects(page.getJSONArray("updates"))) update(channel, message);
            JSONArray gone = page.optJSONArray("deleted");
            for (int i = 0; gone != null && i < gone.length(); i++) delete(cached.subMap(gone.getLong(i), gone.getLong(i) + 1));
            delete(cached.headMap(page.optLong("deleted_to_seq") + 1));
            saved.edit().putString(key, page.getString("next_update_cursor")).apply();
        } while (page.getBoolean("more"));
        return null;
    }

    private void reload(WKChannel channel, TreeMap<Long, String> cached) throws Exception {
        for (Long next = cached.ceilingKey(0L); next != null; ) {
            List<JSONObject> found = objects(history(channel, next, 0, 200, 1).getJSONArray("messages"));
            for (JSONObject message : found) {
                if (cached.remove(message.getLong("message_seq")) != null) update(channel, message);
            }
            next = found.isEmpty() ? null : cached.higherKey(found.get(found.size() - 1).getLong("message_seq"));
        }
        delete(cached);
    }

    private void update(WKChannel channel, JSONObject message) throws Exception {
        String id = message.getString("message_idstr");
        messages.saveRemoteExtraMsg(channel, Collections.singletonList(extra(message)));
        List<WKSyncMsgReaction> rows = new ArrayList<>();
        for (WKMsgReaction old : messages.getMsgReactions(id)) rows.add(reaction(channel, id, old.uid, old.emoji, 1));
        for (JSONObject count : objects(message.getJSONArray("reactions"))) {
            JSONObject body = at(channel).put("message_id", id).put("emoji", count.getString("emoji")).put("limit", 200);
            JSONArray uids = new JSONObject(post("/message/reactions", body)).getJSONArray("uids");
            for (int i = 0; i < uids.length(); i++) rows.add(reaction(channel, id, uids.getString(i), count.getString("emoji"), 0));
        }
        messages.saveMessageReactions(rows);
    }

    private List<WKSyncRecent> uncached(JSONArray found) throws Exception {
        List<WKSyncRecent> result = new ArrayList<>();
        for (JSONObject message : objects(found)) {
            WKSyncRecent recent = copy(message, new WKSyncRecent(), "message_seq", "client_msg_no", "from_uid",
                "channel_id", "channel_type", "timestamp", "setting", "expire");
            recent.message_id = message.getString("message_idstr");
            recent.payload = payload(message);
            recent.message_extra = extra(message);
            if (messages.getWithMessageID(recent.message_id) == null) result.add(recent);
        }
        return result;
    }

    /** An unchanged message gets an empty one, which undoes a change that a restore has lost. */
    private static WKSyncExtraMsg extra(JSONObject message) throws Exception {
        WKSyncExtraMsg extra = new WKSyncExtraMsg();
        extra.message_id = message.getString("message_idstr");
        if (message.has("message_extra")) copy(message.getJSONObject("message_extra"), extra, "revoke", "revoker", "extra_version", "edited_at");
        if (extra.edited_at != 0) extra.content_edit = payload(message);
        return extra;
    }

    private static WKSyncMsgReaction reaction(WKChannel channel, String id, String uid, String emoji, int deleted) throws Exception {
        return copy(at(channel).put("message_id", id).put("uid", uid).put("emoji", emoji).put("is_deleted", deleted),
            new WKSyncMsgReaction(), "channel_id", "channel_type", "message_id", "uid", "emoji", "is_deleted");
    }

    /** Message ids by sequence number. */
    private static TreeMap<Long, String> cached(WKChannel channel) {
        TreeMap<Long, String> ids = new TreeMap<>();
        try (Cursor rows = WKIMApplication.getInstance().getDbHelper().rawQuery("select message_seq, message_id from message "
                + "where channel_id=? and channel_type=? and message_seq>0 and is_deleted=0", new Object[] {channel.channelID, channel.channelType})) {
            while (rows.moveToNext()) ids.put(rows.getLong(0), rows.getString(1));
        }
        return ids;
    }

    private void delete(Map<Long, String> ids) { for (String id : ids.values()) messages.deleteWithMessageID(id); }

    private JSONObject history(WKChannel channel, long start, long end, int limit, int mode) throws Exception {
        return new JSONObject(post("/channel/messagesync", at(channel).put("start_message_seq", start).put("end_message_seq", end)
            .put("limit", limit).put("pull_mode", mode).put("include", new JSONArray().put("reactions"))));
    }

    private String post(String path, JSONObject body) throws Exception {
        for (int tries = 1; ; tries++) {
            HttpURLConnection http = (HttpURLConnection) new URL(url + path).openConnection();
            http.setConnectTimeout(20000);
            http.setReadTimeout(20000);
            http.setDoOutput(true);
            http.setRequestProperty("Content-Type", "application/json");
            http.setRequestProperty("Authorization", "Bearer " + token);
            http.setRequestProperty("X-WK-Uid", URLEncoder.encode(uid, "UTF-8").replace("+", "%20"));
            http.setRequestProperty("X-WK-Device-Flag", "0");
            try (OutputStream out = http.getOutputStream()) { out.write(body.toString().getBytes("UTF-8")); }
            int status = http.getResponseCode();
            if (status == 200) {
                epoch = http.getHeaderField("X-WK-Content-Epoch");
                try (Scanner in = new Scanner(http.getInputStream(), "UTF-8")) { return in.useDelimiter("\\A").next(); }
            }
            if (tries == 5 || (status != 429 && status != 503)) throw new IOException(path + ": HTTP " + status);
            Thread.sleep(1000L * tries);
        }
    }

    private <T> void run(Callable<T> work, Consumer<T> done) {
        worker.execute(() -> {
            T result = null;
            try { result = work.call(); } catch (Exception error) { Log.e("ClientApi", "request failed", error); }
            done.accept(result);
        });
    }

    private static <T> T copy(JSONObject from, T to, String... names) throws Exception {
        for (String name : names) {
            java.lang.reflect.Field field = to.getClass().getField(name);
            if (field.getType() == String.class) field.set(to, from.optString(name));
            else if (field.getType() == long.class) field.setLong(to, from.optLong(name));
            else if (field.getType() == int.class) field.setInt(to, from.optInt(name));
            else field.setByte(to, (byte) from.optInt(name));
        }
        return to;
    }

    private static Map<String, Object> payload(JSONObject message) throws Exception {
        Map<String, Object> map = new HashMap<>();
        try {
            JSONObject json = new JSONObject(new String(Base64.decode(message.getString("payload"), Base64.NO_WRAP), "UTF-8"));
            for (Iterator<String> keys = json.keys(); keys.hasNext(); ) { String key = keys.next(); map.put(key, json.get(key)); }
        } catch (JSONException notAnObject) {
            map.clear(); // One such message must not stop the sync.
        }
        return map;
    }

    private static List<JSONObject> objects(JSONArray array) throws JSONException {
        List<JSONObject> list = new ArrayList<>();
        for (int i = 0; i < array.length(); i++) list.add(array.getJSONObject(i));
        return list;
    }

    private static WKChannel channel(JSONObject json) { return new WKChannel(json.optString("channel_id"), (byte) json.optInt("channel_type")); }

    private static JSONObject at(WKChannel channel) throws JSONException {
        return new JSONObject().put("channel_id", channel.channelID).put("channel_type", channel.channelType & 255);
    }
}
