import { writeToStream } from 'mqtt-packet';

/* Disable mqtt-packet's cache of a buffer for each 16-bit number, which costs 7 MB in every thread that uses MQTT. */
writeToStream.cacheNumbers = false;
