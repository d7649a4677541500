import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { describeWithPeers } from '../../support/peers.ts';

const here = (path: string): string => join(import.meta.dirname, path);

describeWithPeers('on a mocked board', ['python3', 'g++'], () => {
  it('the MicroPython example survives refused and closed connections, and a failing sensor', () => {
    const args = [here('micropython-board.py'), here('../../../firmware-shim/examples/micropython/main.py')];
    expect(JSON.parse(execFileSync('python3', args, { encoding: 'utf8', timeout: 60_000 }))).toMatchObject({
      closed: 4,
      states: [
        { seq: 1, temperature: 21.5 },
        { seq: 1, temperature: 21.5 },
        { seq: 2, temperature: null },
        { seq: 3, temperature: 21.5 },
      ],
    });
  });

  it('the ESP32 sketch publishes null while its sensor is absent', () => {
    const folder = mkdtempSync(join(tmpdir(), 'lattice-esp32-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const name of ['Adafruit_BME280', 'PubSubClient', 'WiFi', 'Wire'])
      writeFileSync(join(folder, `${name}.h`), '');
    execFileSync('g++', ['-I', folder, '-o', join(folder, 'sketch'), here('esp32-board.cpp')]);
    const lines = execFileSync(join(folder, 'sketch'), { encoding: 'utf8' }).trim().split('\n');
    expect(lines.map((line) => JSON.parse(line).temperature)).toEqual([null, 21.5, null, 21.5]);
  });
});
