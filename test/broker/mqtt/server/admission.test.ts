import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { brokerConfigSchema } from '../../../../broker/index.ts';
import { Admission } from '../../../../broker/mqtt/server/admission.ts';
import type { ThrottledLog } from '../../../../broker/mqtt/server/throttled-log.ts';
import { testConfig } from '../../support/harness.ts';

it('keeps a part of the open file limit from clients, and names the limit when it refuses one', async () => {
  const { limits } = brokerConfigSchema.parse(await testConfig('unused'));
  const warn = vi.fn();
  const log = { warn } as unknown as ThrottledLog;
  const admission = new Admission({ limits, log, onRefused: () => {}, openFilesMax: 8 });
  onTestFinished(() => admission.closeAll());
  const admits = (): boolean => {
    const socket = new Socket();
    admission.admit(socket);
    return !socket.destroyed;
  };
  expect(Array.from({ length: 7 }, admits)).toEqual([true, true, true, true, true, true, false]);
  expect(warn).toHaveBeenCalledExactlyOnceWith(
    expect.objectContaining({ code: 'CONNECTIONS_EXHAUSTED', open: 6 }),
    expect.stringContaining('may open only 8 files'),
  );
});
