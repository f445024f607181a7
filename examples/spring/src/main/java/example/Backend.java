package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpHeaders;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.HttpClientErrorException;
import tools.jackson.databind.ObjectMapper;
import wkim.ApiClient;
import wkim.api.ReadingMessagesApi;
import wkim.api.SendingApi;
import wkim.model.*;

/** A shop that writes to its customers, reads the chats, and confirms each message that it gets. */
@SpringBootApplication
@RestController
public class Backend {
    private static final String SHOP = "shop";
    private static final int PERSON = 1, FORWARD = 1;

    private final ApiClient client = new ApiClient();
    private final ObjectMapper json;
    private final SecretKeySpec secret;

    record Line(String id, long seq, String from, String payload) {}

    record Page(List<Line> lines, boolean more) {}

    Backend(ObjectMapper json, @Value("${wkim.url}") String url, @Value("${wkim.token}") String token,
            @Value("${wkim.secret}") String secret) {
        this.json = json;
        this.secret = new SecretKeySpec(secret.getBytes(UTF_8), "HmacSHA256");
        client.setBasePath(url).setApiKey(token);
    }

    /** Returns the message's id. A repeated request with the same key and text stores nothing new. */
    @PostMapping("/chats/{uid}")
    String send(@PathVariable String uid, @RequestParam String key, @RequestParam String text) {
        var request = new PostMessageSendRequest().fromUid(SHOP).channelId(uid).channelType(PERSON).clientMsgNo(key)
                .payload(json.writeValueAsBytes(json.createObjectNode().put("type", 1).put("content", text)));
        return new SendingApi(client).postMessageSend(request, null).getData().getMessageId().toString();
    }

    @GetMapping("/chats/{uid}")
    Page history(@PathVariable String uid, @RequestParam(defaultValue = "0") long after) {
        var page = new ReadingMessagesApi(client).postChannelMessagesync(new PostChannelMessagesyncRequest()
                .loginUid(SHOP).channelId(uid).channelType(PERSON)
                .startMessageSeq(after + 1).pullMode((long) FORWARD).limit(20L));
        var lines = page.getMessages().stream().map(m ->
                new Line(m.getMessageIdstr(), m.getMessageSeq(), m.getFromUid(), new String(m.getPayload(), UTF_8)));
        return new Page(lines.toList(), page.getMore() == 1);
    }

    /** Takes bytes, because the signature covers the body exactly as it was sent. */
    @PostMapping("/webhook")
    ResponseEntity<Void> webhook(@RequestParam String event, @RequestHeader HttpHeaders headers,
                                 @RequestBody byte[] body) throws GeneralSecurityException {
        if (!isSigned(headers, body)) {
            return ResponseEntity.status(401).build();
        }
        if (event.equals("msg.notify")) {
            for (Message m : json.readValue(body, Message[].class)) {
                if (m.getChannelType() == PERSON && m.getChannelId().equals(SHOP) && !m.getFromUid().equals(SHOP)) {
                    confirm(m);
                }
            }
        }
        return ResponseEntity.ok().build();
    }

    private void confirm(Message message) {
        try { // An event can come twice, so the key is made from its id.
            send(message.getFromUid(), "re-" + message.getMessageId(), "We have your message.");
        } catch (HttpClientErrorException.BadRequest refusal) { // A retry of the webhook would not help.
            System.err.println("not confirmed: " + refusal.getMessage());
        }
    }

    private boolean isSigned(HttpHeaders headers, byte[] body) throws GeneralSecurityException {
        var mac = Mac.getInstance(secret.getAlgorithm());
        mac.init(secret);
        byte[] expected = ("sha256=" + HexFormat.of().formatHex(mac.doFinal(body))).getBytes(UTF_8);
        return Stream.of("X-WK-Signature", "X-WK-Signature-Next").map(headers::getFirst)
                .anyMatch(given -> given != null && MessageDigest.isEqual(expected, given.getBytes(UTF_8)));
    }

    @ExceptionHandler
    ResponseEntity<?> refused(HttpClientErrorException.BadRequest error) {
        var problem = json.readValue(error.getResponseBodyAsByteArray(), Problem.class);
        String text = problem.getDetail() != null ? problem.getDetail() : problem.getMsg();
        return ResponseEntity.badRequest().body(Map.of("error", text));
    }

    public static void main(String[] args) {
        SpringApplication.run(Backend.class, args);
    }
}
