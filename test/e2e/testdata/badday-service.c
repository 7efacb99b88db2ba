// A service on nats.c for badday_services_clients_test.go. It prints its key's name after every
// acknowledged status, and the name with a reason if it is refused. It ends when standard input closes.
//
//   badday-service URL NAME FILE PUBLIC_KEY INBOX_PREFIX RECONNECT_WAIT_MS
//
// MANUAL_OPTIONS is defined as the calls in the table of docs/how-to/publish.md.
#include <nats/nats.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PAUSE_MS = 250, LOGIN_TIMEOUT_MS = 10000 };

int main(int argc, char **argv) {
  if (argc != 7) return 2;
  const char *url = argv[1];
  const char *name = argv[2];
  const char *file = argv[3];
  const char *publicKey = argv[4];
  const char *prefix = argv[5];
  int reconnectWaitMs = atoi(argv[6]);
  setlinebuf(stdout);

  natsOptions *opts = NULL;
  natsOptions_Create(&opts);
  natsOptions_SetURL(opts, url);
  MANUAL_OPTIONS;
  if (reconnectWaitMs > 0) {
    natsOptions_SetReconnectWait(opts, reconnectWaitMs);
    // With its default timeout, nats.c would often hang up just before the server's verdict.
    natsOptions_SetTimeout(opts, LOGIN_TIMEOUT_MS);
  }

  natsConnection *nc = NULL;
  jsCtx *js = NULL;
  natsStatus s = natsConnection_Connect(&nc, opts);
  if (s == NATS_OK) s = natsConnection_JetStream(&js, nc, NULL);
  if (s != NATS_OK) {
    printf("%s cannot connect: %s\n", name, nats_GetLastError(NULL));
    return 1;
  }

  const char *status = "{\"text\":\"Working\"}";
  struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
  while (poll(&input, 1, PAUSE_MS) <= 0) {
    if (js_Publish(NULL, js, "status.shop-1.progress", status, strlen(status), NULL, NULL) == NATS_OK) {
      puts(name);
    } else if (natsConnection_IsClosed(nc)) {
      const char *reason = NULL;
      natsConnection_GetLastError(nc, &reason);
      printf("%s closed: %s\n", name, reason);
      return 1;
    }
  }
  return 0;
}
