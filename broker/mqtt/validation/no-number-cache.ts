import { writeToStream } from 'mqtt-packet';

/* Disable mqtt-packet's cache of a buffer for each 16-bit number, which costs 7 MB. MQTT.js has its own copy, and `writeCache`. */
writeToStream.cacheNumbers = false;
