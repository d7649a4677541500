import { useState } from 'preact/hooks';
import { chunksOf } from '../../../../../core/base/structures/chunks-of.ts';
import { DEVICE_BATCHES, type DeviceLogin } from '../../../../../core/operations/device-batches.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { BATCH_ROWS_MAX } from '../../../../../core/protocol/devices/selector.ts';
import { gateway } from '../../api.ts';
import { Dialog, ErrorMessage, FormDialog, UsedBy } from '../../components/index.ts';
import { LocationField } from '../../components/locations.tsx';
import { count } from '../../format.ts';
import { useAction } from '../../hooks.ts';
import { AttributesField, attributesIn } from './attributes.tsx';
import { SavedLogins, saveLogins } from './logins.tsx';

const NAMED_MAX = 10;
type Chosen = { devices: string[]; where: string[]; onClose: () => void };

const howMany = ({ length }: string[]): string => (length === 1 ? '1 device' : `${count(length)} devices`);
const someOf = (names: string[]): string => names.slice(0, NAMED_MAX).join(', ') + (names[NAMED_MAX] ? ', …' : '');

/** Changes all the devices that a list shows. `where` is undefined if no selector describes them. */
export function BulkActions({ where, shown }: { where: string[] | undefined; shown: number }) {
  const [open, setOpen] = useState<Omit<Chosen, 'onClose'> & { View: typeof SetDialog }>();
  const action = useAction();
  if (where === undefined)
    return (
      <p class="bulk-actions hint">
        To change all matches, search only by terms such as location=Cellar, with no other filter.
      </p>
    );
  const choose = async (View: typeof SetDialog): Promise<void> => {
    const { devices } = await gateway(DEVICES.matching, { query: { where } });
    setOpen({ View, devices, where });
  };
  return (
    <div class="bulk-actions">
      <span>Change all {count(shown)}:</span>
      <button type="button" class="quiet" onClick={() => action.run(() => choose(SetDialog))}>
        Set location or attributes
      </button>
      <button type="button" class="quiet" onClick={() => action.run(() => choose(RotateDialog))}>
        Rotate passwords
      </button>
      <ErrorMessage error={action.error} />
      {open && <open.View {...open} onClose={() => setOpen(undefined)} />}
    </div>
  );
}

function SetDialog({ devices, where, onClose }: Chosen) {
  const [[location, setLocation], [text, setText]] = [useState<string>(), useState('')];
  const save = async (): Promise<void> => {
    await gateway(DEVICE_BATCHES.set, {
      body: { where: where[0] ? where : ['name=*'], change: { location, attributes: attributesIn(text) } },
    });
  };
  return (
    <FormDialog title={`Change ${howMany(devices)}?`} submitLabel="Save" onSubmit={save} onClose={onClose}>
      <p>{someOf(devices)}</p>
      <LocationField
        value={location ?? ''}
        placeholder={location === undefined ? 'Each keeps its own' : 'None'}
        onInput={setLocation}
      />
      {location !== undefined && <UsedBy where={where[0] ? where : ['name=*']} moveTo={location} />}
      <AttributesField value={text} onInput={setText} />
    </FormDialog>
  );
}

function RotateDialog({ devices, onClose }: Chosen) {
  const [done, setDone] = useState<{ logins: DeviceLogin[]; skipped: string[] }>();
  const rotate = async (): Promise<string> => {
    const [logins, skipped] = [[] as DeviceLogin[], [] as string[]];
    try {
      for (const some of chunksOf(devices, BATCH_ROWS_MAX)) {
        const result = await gateway(DEVICE_BATCHES.rotate, { body: { devices: some } });
        logins.push(...result.logins);
        skipped.push(...result.skipped);
      }
    } finally {
      if (logins.length > 0) saveLogins(logins);
    }
    setDone({ logins, skipped });
    return 'stay open';
  };
  const title = `Rotate the passwords of ${howMany(devices)}?`;
  return done ? (
    <Dialog title={`Rotated ${count(devices.length - done.skipped.length)}`} onClose={onClose}>
      <SavedLogins logins={done.logins} />
      {done.skipped[0] && <p>{`Skipped ${howMany(done.skipped)} without a login: ${someOf(done.skipped)}`}</p>}
      <div class="actions">
        <button type="button" class="primary" onClick={onClose}>
          Done
        </button>
      </div>
    </Dialog>
  ) : (
    <FormDialog title={title} submitLabel="Rotate" isDanger onSubmit={rotate} onClose={onClose}>
      <p>{someOf(devices)}</p>
      <p>Their passwords and certificates are revoked. Each stays disconnected until you enter its new password.</p>
    </FormDialog>
  );
}
