// A BME280 on an ESP32 as a device of a Lattice mesh. Not run on hardware yet.
// Libraries: PubSubClient, Adafruit BME280.
#include <Adafruit_BME280.h>
#include <PubSubClient.h>
#include <WiFi.h>

const char *WIFI_SSID = "Home";
const char *WIFI_PASSWORD = "…";
const char *BROKER = "192.168.1.10";
const char *SITE = "home";
const char *DEVICE = "kitchen";
const char *PASSWORD = "…";  // see README.md beside this folder
const unsigned long INTERVAL_MS = 10000;

WiFiClient network;
PubSubClient mqtt(network);
Adafruit_BME280 sensor;
char boot[9];
unsigned long seq = 0;
unsigned long publishedMs = 0;

String topic(const char *kind) { return String("mesh/v1/") + SITE + "/" + DEVICE + "/" + kind; }

bool connect() {
  const String availability = topic("availability");
  // Any client id works; a fixed one lets a reconnect replace the stale connection.
  if (!mqtt.connect(DEVICE, DEVICE, PASSWORD, availability.c_str(), 1, true, "offline")) return false;
  mqtt.publish(topic("meta").c_str(), "{\"name\":\"Kitchen\",\"manufacturer\":\"Espressif\",\"model\":\"ESP32\",\"source\":\"sensor\"}", true);
  return mqtt.publish(availability.c_str(), "online", true);
}

void setup() {
  snprintf(boot, sizeof boot, "%08lx", (unsigned long)esp_random());
  sensor.begin(0x76);
  WiFi.begin(WIFI_SSID, WIFI_PASSWORD);
  mqtt.setServer(BROKER, 1883);
  mqtt.setBufferSize(512);
}

void loop() {
  if (!mqtt.connected() && !connect()) {
    delay(2000 + esp_random() % 3000);  // so that a fleet does not come back at one moment
    return;
  }
  mqtt.loop();
  if (seq > 0 && millis() - publishedMs < INTERVAL_MS) return;
  publishedMs = millis();
  const float temperature = sensor.readTemperature();
  if (isnan(temperature)) return;  // never a stale or invented value
  char reading[160];
  snprintf(reading, sizeof reading, "{\"boot\":\"%s\",\"seq\":%lu,\"temperature\":%.2f,\"humidity\":%.1f,\"pressure\":%.1f}", boot,
           ++seq, temperature, sensor.readHumidity(), sensor.readPressure() / 100.0F);
  mqtt.publish(topic("state").c_str(), reading);
}
