import type { Descriptor } from '../../descriptor.ts';
import { decodeChirpstack, decodeTtn } from './decode.ts';

export const ttn: Descriptor<'ttn'> = {
  name: 'ttn',
  title: 'The Things Stack',
  topics: [/^v3\/[^/]+\/devices\/(?<key>[^/]+)\/up$/],
  decode: decodeTtn,
  publish: ['v3/+/devices/#'],
  subscribe: [],
  place: 'The Things Stack has its own broker. Bridge to it (docs/devices.md), or forward this topic with the login',
  settings: () => ['v3/+/devices/+/up'],
  isHub: true,
};

export const chirpstack: Descriptor<'chirpstack'> = {
  name: 'chirpstack',
  title: 'ChirpStack',
  topics: [/^application\/[^/]+\/device\/(?<key>[\da-fA-F]{16})\/(?:event\/)?(?<path>up|rx|status)$/],
  decode: decodeChirpstack,
  publish: ['application/#'],
  subscribe: ['application/#'],
  place: 'Add this to chirpstack.toml (version 3: [application_server.integration.mqtt], without json)',
  settings: ({ address, username, password, isTls }) => [
    '[integration.mqtt]',
    `server = "${isTls ? 'ssl' : 'tcp'}://${address}"`,
    `username = "${username}"`,
    `password = "${password}"`,
    'json = true',
    // ChirpStack's default is 0, at which an uplink is lost if the connection breaks.
    'qos = 1',
  ],
  isHub: true,
};
