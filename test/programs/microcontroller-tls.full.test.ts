import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { generate, type Packet, parser } from 'mqtt-packet';
import { expect, it, onTestFinished } from 'vitest';
import { certificateFolder, siteCertificates } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { describeWithPeers } from '../support/peers.ts';
import { WebhookReceiver } from '../support/webhook.ts';

const LIBRARIES = ['-lmbedtls', '-lmbedx509', '-lmbedcrypto', '-lbearssl'];

/** Returns a function that publishes with the settings of `device add --json`, and resolves once the broker has echoed the message. */
function buildClient(mode: string) {
  const folder = certificateFolder();
  const [program, caFile] = [join(folder, 'client'), join(folder, 'ca.crt')];
  execFileSync('cc', [join(import.meta.dirname, 'tls-client.c'), '-o', program, ...LIBRARIES]);
  return ({ tlsUrl, ca, username, password, topic }, reading: object) => {
    writeFileSync(caFile, ca);
    const { hostname, port } = new URL(tlsUrl);
    const child = spawn(program, [hostname, port, caFile, mode]);
    // The padding makes the message longer than a small client's record.
    const payload = JSON.stringify(reading).padEnd(3_000);
    const packets: Packet[] = [
      { cmd: 'connect', clientId: username, username, password: Buffer.from(password) },
      { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 0 }] },
      { cmd: 'publish', messageId: 2, qos: 1, dup: false, retain: false, topic, payload },
    ];
    child.stdin.end(Buffer.concat(packets.map((packet) => generate(packet))));
    return new Promise<void>((resolve, reject) => {
      const replies = parser().on('packet', (packet) => {
        if (packet.cmd === 'connack' && packet.returnCode) reject(new Error('login refused'));
        if (packet.cmd === 'publish' && String(packet.payload) === payload) resolve();
      });
      child.stdout.on('data', (chunk) => replies.parse(chunk));
      const error = text(child.stderr);
      child.on('close', async () => reject(new Error(await error)));
    }).finally(() => child.kill());
  };
}

describeWithPeers(
  'the TLS libraries of microcontrollers',
  ['cc', '/usr/include/mbedtls', '/usr/include/bearssl'],
  () => {
    it.for(['mbedtls', 'bear', 'bear-1970', 'bear-small', 'bear-rsa'])('%s raises and ends an alert', async (mode) => {
      const publish = buildClient(mode);
      const [node, phone] = await Promise.all([TestNode.start(), WebhookReceiver.start()]);
      onTestFinished(() => Promise.all([node.destroy(), phone.stop()]).then());
      const device = await node.json('device add freezer --subscribe mesh/v1/home/freezer/state');
      await node.cli(`alert add thaw --webhook ${phone.url} --when`, 'temperature > -15');
      const reportUntil = (reading: object, states: string[]) =>
        eventually(async () => {
          await publish(device, reading);
          expect(phone.states).toEqual(states);
        });

      await publish(device, { temperature: -20 });
      // MBEDTLS_ERR_X509_CERT_VERIFY_FAILED or BR_ERR_X509_NOT_TRUSTED
      await expect(publish({ ...device, ca: (await siteCertificates()).ca }, {})).rejects.toThrow(/error (-9984|62)\b/);
      await reportUntil({ temperature: 5 }, ['firing']);

      await node.cli('device set freezer --label', 'Ice cream');
      await node.cli('key rotate-server --yes');
      await node.interrupt();
      await node.up();
      await reportUntil({ temperature: '-4 °F' }, ['firing', 'resolved']);

      await node.cli('device remove freezer --yes');
      await eventually(() => expect(publish(device, { temperature: -20 })).rejects.toThrow('login refused'));
    });
  },
);
