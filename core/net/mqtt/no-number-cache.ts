import { writeToStream } from 'mqtt-packet';

/* At its first packet, mqtt-packet would build a buffer for each 16-bit number: 7 MB in every thread that speaks MQTT. */
writeToStream.cacheNumbers = false;
