import { chirpstack, ttn } from '../decoders/lorawan/index.ts';
import type { Translation, Upload } from './messages.ts';

/** Throws a LatticeError that names the cause, and quotes no secret. */
export type UploadReader = (upload: Upload) => Translation;

export interface UploadAddress {
  url: string;
  host: string;
  port: number;
  path: string;
  device: string;
  token: string;
  isTls: boolean;
}

/** Everything that brokers, `device add --kind` and the console need to know about one sender of HTTP requests. */
export interface HttpKind {
  /** The display name in the console. */
  title: string;
  load: () => Promise<UploadReader>;
  /** The topic filters of its messages, besides the device's own. Set for a hub, which sends for other devices. */
  publish?: readonly string[];
  lacksTls?: true;
  /** The token is sent as a password, and not in the URL. */
  hasLogin?: true;
  /** Tells the user where to enter the settings; printed before them. */
  place: string;
  settings: (address: UploadAddress) => string[];
}

const loadStation = async (): Promise<UploadReader> => (await import('./weather.ts')).readWeather;

export const HTTP_KINDS = {
  http: {
    title: 'Any HTTP client',
    load: async () => (await import('./body.ts')).readBody,
    place: 'Send a reading as JSON, a form, a query string or line protocol',
    settings: ({ url, isTls }) => [`curl ${isTls ? '--cacert ca.crt ' : ''}-d '{"temperature":21.5}' '${url}'`],
  },
  influxdb: {
    title: 'InfluxDB client (Node-RED, Telegraf)',
    load: async () => (await import('./influxdb.ts')).readInfluxWrite,
    publish: ['rtl_433/%u/events'],
    hasLogin: true,
    place: "In the program's InfluxDB settings, enter one of",
    settings: ({ url, host, port, device, token, isTls }) => [
      `InfluxDB 1\n  Host: ${host}\n  Port: ${port}${isTls ? '\n  SSL/TLS: on' : ''}\n  Database: lattice\n  Username: ${device}\n  Password: ${token}`,
      `InfluxDB 2\n  URL: ${url}\n  Organization: lattice\n  Bucket: lattice\n  Token: ${token}`,
      `rtl_433 -M time:unix:usec -F '${url.replace('http', 'influx')}/write?db=rtl_433,token=${token}${isTls ? ',tls_ca_cert=ca.crt' : ''}'`,
    ],
  },
  ecowitt: {
    title: 'Ecowitt weather station',
    load: loadStation,
    lacksTls: true,
    place: "In the station's app or web page, under Weather Services, enable Customized and enter",
    settings: ({ host, port, path }) => ['Protocol: Ecowitt', `Server: ${host}`, `Path: ${path}`, `Port: ${port}`],
  },
  wunderground: {
    title: 'Weather station (Wunderground protocol)',
    load: loadStation,
    lacksTls: true,
    place: "In the station's settings for a custom server, enter",
    settings: ({ host, port, device, token }) => [
      'Protocol: Wunderground',
      `Server: ${host}`,
      'Path: /weatherstation/updateweatherstation.php?',
      `Station ID: ${device}`,
      `Station key: ${token}`,
      `Port: ${port}`,
    ],
  },
  'sensor.community': {
    title: 'sensor.community (airRohr)',
    load: async () => (await import('./airrohr.ts')).readAirrohr,
    place: 'On the sensor\'s page, under Configuration, APIs, tick "Send data to custom API" and enter',
    settings: ({ host, port, path, isTls }) => [
      `HTTPS: ${isTls ? 'on' : 'off'}`,
      `Server: ${host}`,
      `Path: ${path}`,
      `Port: ${port}`,
    ],
  },
  'ttn-webhook': {
    title: 'The Things Stack (webhook)',
    load: async () => (await import('./lorawan.ts')).readTtn,
    publish: ttn.publish,
    place: 'In the application, under Integrations, Webhooks, add a custom webhook',
    settings: ({ url }) => ['Webhook format: JSON', `Base URL: ${url}`, 'Enabled event types: Uplink message'],
  },
  'chirpstack-webhook': {
    title: 'ChirpStack (HTTP integration)',
    load: async () => (await import('./lorawan.ts')).readChirpstack,
    publish: chirpstack.publish,
    place: 'In the application, under Integrations, add HTTP',
    settings: ({ url }) => ['Payload encoding: JSON', `Event endpoint URL: ${url}`],
  },
  'collectd-http': {
    title: 'collectd (write_http)',
    load: async () => (await import('./body.ts')).readBody,
    place: 'Add this to collectd.conf, and restart collectd',
    settings: ({ url, device, isTls }) => [
      `Hostname "${device}"`,
      // Without this, the plugin waits until it has 4 KiB, which takes one sensor minutes.
      ...['<LoadPlugin write_http>', '  FlushInterval 10', '</LoadPlugin>'],
      ...['<Plugin write_http>', '  <Node "lattice">', `    URL "${url}"`],
      ...['    Format "JSON"', '    StoreRates true', '    LogHttpError true'],
      ...(isTls ? ['    CACert "/etc/collectd/ca.crt"'] : []),
      ...['  </Node>', '</Plugin>'],
    ],
  },
} satisfies Record<string, HttpKind>;

export type HttpKindName = keyof typeof HTTP_KINDS;
export const HTTP_KIND_NAMES = Object.keys(HTTP_KINDS) as HttpKindName[];

export function isHttpKind(name: string | undefined): name is HttpKindName {
  return name !== undefined && Object.hasOwn(HTTP_KINDS, name);
}
