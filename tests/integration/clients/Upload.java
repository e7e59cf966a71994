import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Arrays;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;

/**
 * Uploads with Java's own client, in the version of HTTP that its argument names. Each line of input
 * has a method, a URL, a size, and the names and values of headers, separated by tabs. Each line of
 * output has the version and the body of an answer.
 */
final class Upload {
    public static void main(String[] arguments) throws Exception {
        var version = HttpClient.Version.valueOf(arguments[0]);
        var client = HttpClient.newBuilder().version(version).build();
        for (var input = new Scanner(System.in); input.hasNextLine();) {
            var words = input.nextLine().split("\t");
            var body = HttpRequest.BodyPublishers.ofByteArray(new byte[Integer.parseInt(words[2])]);
            var request = HttpRequest.newBuilder(URI.create(words[1])).method(words[0], body)
                .headers(Arrays.copyOfRange(words, 3, words.length)).build();
            // The client's own timeout does not end a wait for a stream's window.
            var answer = client.sendAsync(request, HttpResponse.BodyHandlers.ofString())
                .get(60, TimeUnit.SECONDS);
            System.out.println(answer.version() + " " + answer.body().replace("\n", ""));
        }
    }
}
