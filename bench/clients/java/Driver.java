// Drives jetcd for the `clients` benchmark. benchmarks/clients/driver.mjs describes the protocol.
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.grpc.stub.StreamObserver;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;

public class Driver {
  public static void main(String[] args) throws Exception {
    String[] endpoints = Arrays.stream(args[0].split(",")).map(each -> "http://" + each).toArray(String[]::new);
    long member = Long.parseUnsignedLong(args[1]);
    ByteSequence key = bytes(args[2] + "/value");
    ByteSequence value = bytes("v".repeat(Integer.parseInt(args[3])));
    long ttlSeconds = Long.parseLong(args[4]);
    long timeoutSeconds = Long.parseLong(args[5]);

    Client client = Client.builder().endpoints(endpoints).build();
    // The watch comes first, because loading the classes of the first stream can take much of a TTL.
    while (!watch(client, member)) {}
    long lease = client.getLeaseClient().grant(ttlSeconds).get().getID();
    // A client keeps its keep-alive stream for life, so only another client can have it on another member.
    Client lessor = client;
    while (!keepAlive(lessor, lease, member)) {
      lessor = Client.builder().endpoints(endpoints).build();
      // Connections open in the background, and calls take turns on those that are open.
      for (int calls = (int) (Math.random() * 6); calls > 0; calls--) lessor.getKVClient().get(key).get();
    }
    client.getKVClient().put(bytes(args[2] + "/lease"), bytes("held"), PutOption.builder().withLeaseId(lease).build()).get();
    report("ready");

    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(command -> {
      CompletableFuture<?> call = command.equals("put") ? client.getKVClient().put(key, value) : client.getKVClient().get(key);
      call.orTimeout(timeoutSeconds, SECONDS).whenComplete((response, error) -> report(error == null ? "ok" : "failed " + command + ": " + error));
    });
    System.exit(0);
  }

  /** Returns false, and leaves no watch, if it has started on another member. jetcd resumes it after an error. */
  static boolean watch(Client client, long member) throws Exception {
    var isPlaced = new CompletableFuture<Boolean>();
    var listener = Watch.listener(
        response -> {
          isPlaced.complete(response.getHeader().getMemberId() == member);
          response.getEvents().forEach(event -> report("event " + event.getKeyValue().getValue().toString(UTF_8)));
        },
        error -> report("note watch: " + error),
        () -> {
          if (isPlaced.getNow(false)) report("ended watch: completed");
        });
    var watcher = client.getWatchClient().watch(bytes("events"), WatchOption.builder().withCreateNotify(true).build(), listener);
    if (!isPlaced.get()) watcher.close();
    return isPlaced.get();
  }

  /** Like `watch`, for the renewals of a lease. */
  static boolean keepAlive(Client client, long lease, long member) throws Exception {
    var isPlaced = new CompletableFuture<Boolean>();
    var renewals = client.getLeaseClient().keepAlive(lease, new StreamObserver<LeaseKeepAliveResponse>() {
      public void onNext(LeaseKeepAliveResponse response) {
        isPlaced.complete(response.getHeader().getMemberId() == member);
      }

      public void onError(Throwable error) {
        if (isPlaced.getNow(true)) report("note keep-alive: " + error);
      }

      public void onCompleted() {
        if (isPlaced.getNow(false)) report("ended keep-alive: completed");
      }
    });
    if (!isPlaced.get()) renewals.close();
    return isPlaced.get();
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  static void report(String line) {
    System.out.println(line.replace('\n', ' '));
  }
}
