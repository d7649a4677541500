// A TLS client on the libraries of the ESP32 (mbedTLS) and the ESP8266 (BearSSL). It sends its standard input, and then prints what it
// receives until the connection ends. The library's last error goes to standard error.
// Usage: tls-client HOST PORT CA.pem mbedtls | bear | bear-1970 | bear-small | bear-rsa
#include <bearssl.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

// BearSSL counts days from the year 0.
#define DAYS_UNTIL_1970 719528
// Tasmota's buffers: records of 1 KiB, plus BearSSL's overhead.
#define SMALL_INPUT (1024 + 325)
#define SMALL_OUTPUT (1024 + 85)

static mbedtls_net_context net;
static mbedtls_x509_crt ca;
static unsigned char data[8192];

static int fill_random(void *unused, unsigned char *bytes, size_t size) {
  return getrandom(bytes, size, 0) != (ssize_t)size;
}

static int run_mbedtls(const char *host, size_t size) {
  static mbedtls_ssl_config config;
  static mbedtls_ssl_context ssl;
  mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT);
  mbedtls_ssl_conf_ca_chain(&config, &ca, NULL);
  mbedtls_ssl_conf_rng(&config, fill_random, NULL);
  mbedtls_ssl_setup(&ssl, &config);
  mbedtls_ssl_set_hostname(&ssl, host);
  mbedtls_ssl_set_bio(&ssl, &net, mbedtls_net_send, mbedtls_net_recv, NULL);
  int result = mbedtls_ssl_write(&ssl, data, size);
  while (result > 0 && (result = mbedtls_ssl_read(&ssl, data, sizeof data)) > 0) write(STDOUT_FILENO, data, result);
  return result;
}

static int receive(void *socket, unsigned char *bytes, size_t size) {
  int count = mbedtls_net_recv(socket, bytes, size);
  return count > 0 ? count : -1;
}

static int run_bearssl(const char *host, size_t size, const char *mode) {
  static br_x509_decoder_context decoder;
  static br_x509_minimal_context validator;
  static br_ssl_client_context ssl;
  static unsigned char input[BR_SSL_BUFSIZE_INPUT], output[BR_SSL_BUFSIZE_OUTPUT];
  br_x509_decoder_init(&decoder, NULL, NULL);
  br_x509_decoder_push(&decoder, ca.raw.p, ca.raw.len);
  br_x509_trust_anchor anchor = {{ca.subject_raw.p, ca.subject_raw.len}, BR_X509_TA_CA, *br_x509_decoder_get_pkey(&decoder)};
  br_ssl_client_init_full(&ssl, &validator, &anchor, 1);

  int is_rsa = !strcmp(mode, "bear-rsa");
  int is_small = is_rsa || !strcmp(mode, "bear-small");
  if (is_small) {
    uint16_t suite = is_rsa ? BR_TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 : BR_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256;
    br_ssl_engine_set_suites(&ssl.eng, &suite, 1);
    br_ssl_engine_set_ec(&ssl.eng, &br_ec_p256_m15);
  }
  // Like Tasmota, offer no ECDSA signatures either.
  if (is_rsa) br_ssl_engine_set_ecdsa(&ssl.eng, NULL);
  if (!strcmp(mode, "bear-1970")) br_x509_minimal_set_time(&validator, DAYS_UNTIL_1970, 5);
  br_ssl_engine_set_buffers_bidi(&ssl.eng, input, is_small ? SMALL_INPUT : sizeof input, output, is_small ? SMALL_OUTPUT : sizeof output);
  br_ssl_client_reset(&ssl, host, 0);

  br_sslio_context io;
  br_sslio_init(&io, &ssl.eng, receive, &net, mbedtls_net_send, &net);
  br_sslio_write_all(&io, data, size);
  br_sslio_flush(&io);
  for (int count; (count = br_sslio_read(&io, data, sizeof data)) > 0;) write(STDOUT_FILENO, data, count);
  return br_ssl_engine_last_error(&ssl.eng);
}

int main(int argc, char **argv) {
  if (argc != 5) return 2;
  const char *host = argv[1], *port = argv[2], *mode = argv[4];
  size_t size = fread(data, 1, sizeof data, stdin);
  int error = mbedtls_x509_crt_parse_file(&ca, argv[3]);
  if (!error) error = mbedtls_net_connect(&net, host, port, MBEDTLS_NET_PROTO_TCP);
  if (!error) error = strcmp(mode, "mbedtls") ? run_bearssl(host, size, mode) : run_mbedtls(host, size);
  fprintf(stderr, "error %d\n", error);
  return error != 0;
}
