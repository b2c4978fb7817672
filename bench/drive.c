// The load generator of lockstep.ts. It needs less CPU time than any server, unlike
// valkey-benchmark.
//
//   drive PORT tls|plain lockstep|free CLIENTS PIPELINE KEYS FILE
//
// FILE lists operations, each as a line "REPLIES BYTES" and that many bytes of RESP. Every client
// sends the first operation once. It then repeatedly sends PIPELINE of the others, chosen at
// random, and reads all replies. __rand_1st__ becomes one random number below KEYS for each
// operation, and __rand_int__ a new one each time.
//
// For each line "MILLISECONDS" on standard input, the generator runs that long, and prints
// "OPERATIONS NANOSECONDS". An error reply ends it.
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { mark_bytes = 12, operations_max = 100, input_bytes = 1 << 16, timeout_seconds = 30 };

struct operation {
  char *text;
  int bytes;
  int replies;
  int mark_count;
  // The offsets of the placeholders in `text`.
  int *marks;
};

struct client {
  int fd;
  SSL *tls;
  // The number of values that are still expected.
  long due;
  // The unread bytes of the current string.
  long skip;
  // The length of the incomplete line at the start of `input`.
  int held;
  char input[input_bytes];
};

static struct operation operations[operations_max];
static int operation_count;
static struct client *clients;
static int client_count;
static int pipeline;
static int keys;
static char *output;

static int64_t now_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1'000'000'000LL + time.tv_nsec;
}

static void *allocate(size_t count, size_t bytes) {
  void *memory = calloc(count, bytes);
  if (memory == nullptr) err(1, "calloc");
  return memory;
}

static void load(const char *path) {
  FILE *file = fopen(path, "rb");
  if (file == nullptr) err(1, "%s", path);
  size_t longest = 0;
  for (struct operation next = {}; fscanf(file, "%d %d%*c", &next.replies, &next.bytes) == 2;) {
    if (operation_count == operations_max) errx(1, "%s has too many operations", path);
    next.text = allocate(next.bytes + 1, 1);
    next.marks = allocate(next.bytes / mark_bytes + 1, sizeof *next.marks);
    next.mark_count = 0;
    if (fread(next.text, next.bytes, 1, file) != 1) errx(1, "%s is truncated", path);
    for (char *at = next.text; (at = strstr(at, "__rand_")) != nullptr; at += mark_bytes)
      next.marks[next.mark_count++] = at - next.text;
    if ((size_t)next.bytes > longest) longest = next.bytes;
    operations[operation_count++] = next;
  }
  if (operation_count < 2) errx(1, "%s needs at least two operations", path);
  fclose(file);
  output = allocate(longest, pipeline);
}

static void connect_to(struct client *client, int port, SSL_CTX *context) {
  struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  struct timeval timeout = {.tv_sec = timeout_seconds};
  client->fd = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  setsockopt(client->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  if (connect(client->fd, (struct sockaddr *)&address, sizeof address) != 0)
    err(1, "port %d", port);
  if (context == nullptr) return;
  client->tls = SSL_new(context);
  SSL_set_fd(client->tls, client->fd);
  if (SSL_connect(client->tls) != 1) errx(1, "the TLS handshake failed");
}

static void send_bytes(struct client *client, const char *data, int bytes) {
  int sent = client->tls ? SSL_write(client->tls, data, bytes) : write(client->fd, data, bytes);
  if (sent != bytes) errx(1, "could not send");
}

static void send_requests(struct client *client) {
  char *end = output;
  for (int n = 0; n < pipeline; n++) {
    const struct operation *operation = &operations[1 + random() % (operation_count - 1)];
    long first = random() % keys;
    memcpy(end, operation->text, operation->bytes);
    for (int m = 0; m < operation->mark_count; m++) {
      char *mark = end + operation->marks[m];
      long number = mark[strlen("__rand_")] == '1' ? first : random() % keys;
      for (int digit = mark_bytes; digit-- > 0; number /= 10) mark[digit] = '0' + number % 10;
    }
    end += operation->bytes;
    client->due += operation->replies;
  }
  send_bytes(client, output, end - output);
}

// Counts one line of RESP2 or RESP3.
static void count_line(struct client *client, const char *line, const char *end) {
  if (*line == '-') errx(1, "%.*s", (int)(end - line), line);
  client->due--;
  if (line[1] == '-') return;
  if (*line == '$' || *line == '=') client->skip = atol(line + 1) + 2;
  else if (*line == '*' || *line == '~') client->due += atol(line + 1);
  else if (*line == '%') client->due += 2 * atol(line + 1);
}

// Reads once. Returns true when all replies have arrived.
static bool read_replies(struct client *client) {
  char *at = client->input;
  char *end = at + client->held;
  int room = input_bytes - client->held;
  int bytes = client->tls ? SSL_read(client->tls, end, room) : read(client->fd, end, room);
  if (bytes <= 0) errx(1, "the server did not reply");
  for (end += bytes;;) {
    long skipped = client->skip < end - at ? client->skip : end - at;
    at += skipped;
    client->skip -= skipped;
    char *line_end = memchr(at, '\n', end - at);
    if (line_end == nullptr) break;
    count_line(client, at, line_end);
    at = line_end + 1;
  }
  client->held = end - at;
  memmove(client->input, at, client->held);
  return client->due == 0 && client->skip == 0;
}

// In each tick, all clients send, and then all read. Returns the number of pipelines.
static long run_lockstep(int64_t until_ns) {
  long done = 0;
  for (; now_ns() < until_ns; done += client_count) {
    for (int n = 0; n < client_count; n++) send_requests(&clients[n]);
    for (int n = 0; n < client_count; n++)
      while (!read_replies(&clients[n])) continue;
  }
  return done;
}

// Each client sends again as soon as it has its replies. Returns the number of pipelines.
static long run_free(int64_t until_ns, int epoll) {
  struct epoll_event events[client_count];
  long done = 0;
  for (int n = 0; n < client_count; n++) send_requests(&clients[n]);
  for (int active = client_count; active > 0;) {
    int found = epoll_wait(epoll, events, client_count, timeout_seconds * 1000);
    if (found == 0) errx(1, "the server did not reply");
    bool goes_on = now_ns() < until_ns;
    for (int n = 0; n < found; n++) {
      if (!read_replies(events[n].data.ptr)) continue;
      done++;
      if (goes_on) send_requests(events[n].data.ptr);
      else active--;
    }
  }
  return done;
}

int main(int count, char **words) {
  if (count != 8) errx(2, "see the comment at the top of drive.c");
  SSL_CTX *context = strcmp(words[2], "tls") == 0 ? SSL_CTX_new(TLS_client_method()) : nullptr;
  int epoll = strcmp(words[3], "free") == 0 ? epoll_create1(0) : -1;
  // Reading ahead halves the system calls, but epoll would not see the bytes that OpenSSL holds.
  if (context != nullptr) SSL_CTX_set_read_ahead(context, epoll < 0);
  client_count = atoi(words[4]);
  pipeline = atoi(words[5]);
  keys = atoi(words[6]);
  load(words[7]);
  clients = allocate(client_count, sizeof *clients);
  for (struct client *client = clients; client < clients + client_count; client++) {
    connect_to(client, atoi(words[1]), context);
    send_bytes(client, operations[0].text, operations[0].bytes);
    client->due = operations[0].replies;
    while (!read_replies(client)) continue;
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    if (epoll >= 0) epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event);
  }
  for (long ms; scanf("%ld", &ms) == 1; fflush(stdout)) {
    int64_t start_ns = now_ns();
    int64_t until_ns = start_ns + ms * 1'000'000;
    long done = epoll < 0 ? run_lockstep(until_ns) : run_free(until_ns, epoll);
    printf("%ld %lld\n", done * pipeline, (long long)(now_ns() - start_ns));
  }
}
