import com.eatthepath.pushy.apns.auth.ApnsVerificationKey;
import com.eatthepath.pushy.apns.server.*;
import java.io.File;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.*;

/** Prints the path, collapse id and payload of each accepted notification.
 *  Arguments: port cert key public-key shop-token dead-token token... */
public class Apns {
    static final String TOPIC = "org.example.chat", SHOP = "org.example.shop";

    /** Pushy verifies DER signatures, but a JWT has r and s side by side. */
    static String withDerSignature(String jwt) {
        int start = jwt.lastIndexOf('.') + 1;
        byte[] raw = Base64.getUrlDecoder().decode(jwt.substring(start));
        byte[] r = new BigInteger(1, raw, 0, 32).toByteArray(), s = new BigInteger(1, raw, 32, 32).toByteArray();
        ByteBuffer der = ByteBuffer.allocate(6 + r.length + s.length);
        der.put((byte) 0x30).put((byte) (der.capacity() - 2));
        der.put((byte) 2).put((byte) r.length).put(r).put((byte) 2).put((byte) s.length).put(s);
        return jwt.substring(0, start) + Base64.getUrlEncoder().withoutPadding().encodeToString(der.array());
    }

    public static void main(String[] args) throws Exception {
        var key = ApnsVerificationKey.loadFromPkcs8File(new File(args[3]), "TEAM", "KEY");
        var validating = new ValidatingPushNotificationHandlerFactory(
                Map.of(TOPIC, Set.of(Arrays.copyOfRange(args, 5, args.length)), SHOP, Set.of(args[4])),
                Map.of(args[5], Instant.now().plusSeconds(3600)), Map.of("KEY", key), Map.of(key, Set.of(TOPIC, SHOP)));
        new MockApnsServerBuilder()
                .setServerCredentials(new File(args[1]), new File(args[2]), null)
                .setUseAlpn(true)
                .setHandlerFactory(session -> {
                    var handler = validating.buildHandler(session);
                    return (headers, payload) -> {
                        headers.set("authorization", withDerSignature(headers.get("authorization").toString()));
                        handler.handlePushNotification(headers, payload);
                        String line = headers.path() + " " + headers.get("apns-collapse-id", "-") + " "
                                + payload.toString(StandardCharsets.UTF_8) + "\n";
                        System.out.writeBytes(line.getBytes(StandardCharsets.UTF_8));
                        System.out.flush();
                    };
                })
                .build().start(Integer.parseInt(args[0])).get();
    }
}
