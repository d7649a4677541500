import { useState } from 'preact/hooks';
import { HUB } from '../../../../../core/operations/hub.ts';
import { gateway, type ResponseOf } from '../../api.ts';
import { CodeBlock, Dialog, ErrorMessage, FormDialog, TextField } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';

/** `again` is the name of a revoked site, or empty for a new one. */
export function InviteDialog({ again, onClose }: { again: string; onClose: () => void }) {
  const [name, setName] = useState(again);
  const [address, setAddress] = useState('');
  const [made, setMade] = useState<ResponseOf<typeof HUB.invite>>();
  const invite = async (): Promise<string> => {
    const body = { name: name.trim(), urls: address.split(/[\s,]+/).filter(Boolean), replace: again !== '' };
    setMade(await gateway(HUB.invite, { body }));
    return 'stay open';
  };
  if (made === undefined)
    return (
      <FormDialog title={`Invite ${again || 'a site'}`} submitLabel="Invite" onSubmit={invite} onClose={onClose}>
        {!again && <TextField label="Name" placeholder="shop" value={name} onInput={setName} required />}
        <TextField
          label="Address of this hub"
          name="urls url"
          placeholder="automatic"
          hint="Needed if the site is on another network, such as https://hub.example.com"
          value={address}
          onInput={setAddress}
        />
      </FormDialog>
    );
  return (
    <Dialog title={`Token for ${made.name}`} onClose={onClose}>
      <form class="form" method="dialog">
        <p>In that site's console, open Settings, choose “Connect to a hub” and paste this.</p>
        <CodeBlock text={made.token} label="the token" />
        <p class="hint">
          Shown only now. It works once, until {dateAndTime(made.expiresMs)}. The site must reach{' '}
          {made.urls.join(' or ')}.
        </p>
        {made.warnings.length > 0 && <ErrorMessage error={new Error(made.warnings.join(' '))} />}
        <button type="submit" class="primary">
          Done
        </button>
      </form>
    </Dialog>
  );
}
