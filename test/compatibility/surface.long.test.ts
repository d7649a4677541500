import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import * as broker from '../../broker/index.ts';
import * as errors from '../../core/errors/index.ts';
import { METRICS } from '../../core/protocol/metrics.ts';
import * as dashboards from '../../dashboards/index.ts';
import * as sim from '../../device-sim/index.ts';
import { fillMetrics } from '../../device-sim/summary/metrics.ts';
import * as shim from '../../firmware-shim/index.ts';
import { fillRepairMetrics } from '../../gateway/api/store-metrics.ts';
import * as gateway from '../../gateway/index.ts';
import * as library from '../../library/index.ts';
import * as store from '../../store/index.ts';
import { SOURCE_ENTRY } from '../support/mesh.ts';
import { fixturePath, releases } from './releases.ts';
import { breaks, type Surface, surfaceOf } from './surface.ts';

let current: Surface;

beforeAll(async () => {
  const parts = { broker, gateway, dashboards, 'device-sim': sim, 'firmware-shim': shim, library, store };
  current = await surfaceOf(SOURCE_ENTRY, {
    parts,
    storeConfigSchema: store.storeConfigSchema,
    errors,
    fillRepairMetrics,
    sensorMetrics: METRICS,
    fillSimMetrics: fillMetrics,
  });
}, 180_000);

describe.each(releases())('the public surface of %s', (release) => {
  const released: Surface = JSON.parse(readFileSync(fixturePath(release, 'surface.json'), 'utf8'));

  it.each(Object.entries(released))('keeps its %s', (section, lines) => {
    expect(lines).not.toEqual([]);
    expect(breaks(lines, current[section] ?? [])).toEqual([]);
  });
});

it('counts removals and new requirements as breaks, but not additions', () => {
  const released = ['lattice up', 'lattice up --json', 'shim object', 'shim requires dataDir'];
  const changed = ['lattice up', 'shim object', 'shim requires tls', 'shim.tls object', 'shim.tls requires file'];
  expect(breaks(released, changed)).toEqual(['lattice up --json', 'shim requires tls']);
});
