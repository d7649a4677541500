// Runs the ESP32 sketch against mocks, and prints its readings. Like the real library, the sensor returns numbers even if absent.
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <string>

using String = std::string;
bool isPlugged = false;
bool isCalibrated = false;
unsigned long nowMs = 0;
unsigned long millis() { return nowMs; }
unsigned long esp_random() { return 1; }
void delay(unsigned long) {}

struct { void begin(const char *, const char *) {} } WiFi;
struct WiFiClient {};
struct {
  void beginTransmission(uint8_t) {}
  int endTransmission() { return isPlugged ? 0 : 2; }
} Wire;
struct Adafruit_BME280 {
  bool begin(uint8_t) { return isCalibrated = isPlugged; }
  float readTemperature() { return isCalibrated ? 21.5 : 0; }
  float readHumidity() { return 40; }
  float readPressure() { return 100000; }
};
struct PubSubClient {
  PubSubClient(WiFiClient &) {}
  void setServer(const char *, int) {}
  void setBufferSize(int) {}
  void loop() {}
  bool connect(...) { return true; }
  bool connected() { return true; }
  bool publish(const char *, const char *payload, bool = false) { return puts(payload) >= 0; }
};

#include "../../../firmware-shim/examples/esp32/esp32.ino"

int main() {
  setup();
  for (bool plugged : {false, true, false, true}) {
    isPlugged = plugged;
    isCalibrated &= plugged;
    nowMs += INTERVAL_MS;
    loop();
  }
}
