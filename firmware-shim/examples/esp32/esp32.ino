// A BME280 on an ESP32 as a device of a Lattice mesh. Not run on hardware yet.
// Libraries: PubSubClient, Adafruit BME280.
#include <Adafruit_BME280.h>
#include <PubSubClient.h>
#include <WiFi.h>
#include <Wire.h>

const char *WIFI_SSID = "Home";
const char *WIFI_PASSWORD = "…";
const char *BROKER = "192.168.1.10";
const char *SITE = "home";
const char *DEVICE = "kitchen";
const char *PASSWORD = "…";  // see README.md beside this folder
const unsigned long INTERVAL_MS = 10000;
const uint8_t SENSOR_ADDRESS = 0x76;  // 0x77 on Adafruit's boards

WiFiClient network;
PubSubClient mqtt(network);
Adafruit_BME280 sensor;
bool isSensorReady = false;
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

// Writes the metrics as JSON members. Returns false if the sensor gave no valid measurement.
bool measure(char *metrics, size_t size) {
  // Without a successful begin() the library has no calibration, and computes plausible but wrong values.
  if (!isSensorReady && !sensor.begin(SENSOR_ADDRESS)) return false;
  const float temperature = sensor.readTemperature();
  const float humidity = sensor.readHumidity();
  const float pressure = sensor.readPressure() / 100.0F;
  // The library ignores bus errors, so check that the chip still responds. After a power loss it gives NaN.
  Wire.beginTransmission(SENSOR_ADDRESS);
  isSensorReady = Wire.endTransmission() == 0 && !isnan(temperature) && !isnan(humidity) && !isnan(pressure);
  snprintf(metrics, size, "\"temperature\":%.2f,\"humidity\":%.1f,\"pressure\":%.1f", temperature, humidity, pressure);
  return isSensorReady;
}

void setup() {
  WiFi.begin(WIFI_SSID, WIFI_PASSWORD);
  // esp_random() draws its entropy from the radio.
  snprintf(boot, sizeof boot, "%08lx", (unsigned long)esp_random());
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
  const char *unavailable = "\"temperature\":null,\"humidity\":null,\"pressure\":null";
  char metrics[96];
  char reading[160];
  snprintf(reading, sizeof reading, "{\"boot\":\"%s\",\"seq\":%lu,%s}", boot, ++seq,
           measure(metrics, sizeof metrics) ? metrics : unavailable);
  mqtt.publish(topic("state").c_str(), reading);
}
