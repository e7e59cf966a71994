// A client with only the standard library; ../docs/reference/other-languages.md explains it.
import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

public class Stock {
    static final List<String> PROXIES = List.of("http://127.0.0.1:8080", "http://127.0.0.1:8081");
    static final Set<Integer> PASSING = Set.of(429, 500, 502, 503, 504);
    static volatile int current;
    static final HttpClient CLIENT =
        HttpClient.newBuilder().connectTimeout(Duration.ofSeconds(2)).build();

    static HttpResponse<String> send(String method, String path, String body, UUID key)
            throws IOException, InterruptedException {
        boolean mayResend = true;
        for (int attempt = 0, proxy = current; attempt < 20 && mayResend; attempt++) {
            URI url = URI.create(PROXIES.get(proxy) + path);
            var request = HttpRequest.newBuilder(url).method(method, BodyPublishers.ofString(body));
            if (System.getenv("QUORATE_TOKEN") != null)
                request.header("Authorization", "Bearer " + System.getenv("QUORATE_TOKEN"));
            if (key != null)
                request.header("Idempotency-Key", "\"" + key + "\"");
            // The timeout of a request would cover only the head of the answer.
            var pending = CLIENT.sendAsync(request.build(), BodyHandlers.ofString());
            try {
                HttpResponse<String> answer = pending.get(5, TimeUnit.SECONDS);
                int status = answer.statusCode();
                if (!PASSING.contains(status) && !(status == 409 && answer.body().contains("/problems/contention")))
                    return answer;
                mayResend = answer.body().contains("\"not-applied\"");
            } catch (ExecutionException | TimeoutException error) {
                pending.cancel(true);
                System.err.println(url + ": " + error);
                mayResend = error.getCause() instanceof ConnectException
                    || error.getCause() instanceof HttpConnectTimeoutException;
            }
            mayResend |= key != null || method.equals("GET");
            current = proxy = (proxy + 1) % PROXIES.size();
            Thread.sleep(50 * attempt);
        }
        throw new IOException("unknown outcome of " + method + " " + path + ", Idempotency-Key " + key);
    }

    public static void main(String[] arguments) throws Exception {
        System.out.println(send("PUT", "/v1/kv/bank/k", "one", UUID.randomUUID()).statusCode());
        System.out.println(send("GET", "/v1/kv/bank/k", "", null).body());
        System.out.print(send("POST", "/v1/counters/bank/stock:add", "{\"by\": -1, \"min\": 0}",
                              UUID.randomUUID()).body());
        System.out.print(send("POST", "/v1/sets/social/buyers:add", "{\"elements\": [\"ada\"]}", null).body());
    }
}
