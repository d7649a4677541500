import { useState } from 'preact/hooks';
import { USERS } from '../../../../../core/operations/users.ts';
import { type ConnectView, overTls } from '../../../model/connect.ts';
import { gateway } from '../../api.ts';
import {
  Card,
  CodeBlock,
  CopyFields,
  FormDialog,
  Loaded,
  Page,
  Segmented,
  SelectField,
  TextField,
} from '../../components/index.ts';
import { useApi } from '../../hooks.ts';
import { useIsOperator, useIsScoped, useMayOperate, useSession } from '../../session.ts';
import { hasOwnPassword, LINK_USER } from '../account/users.tsx';
import { ADD_DEVICE_URL } from '../devices/urls.ts';
import { Clients } from './clients.tsx';
import { Grafana } from './grafana.tsx';
import { type Login, snippetsOf } from './snippets.ts';

const NEEDS = {
  mosquitto_sub: 'Needs the package mosquitto-clients, or mosquitto in Homebrew.',
  'Node.js': 'Save as readings.mjs, and run it with node. Needs the npm package mqtt.',
  Python: 'Save as readings.py, and run it with python3. Needs paho-mqtt 1.x or 2.x.',
};
type Program = keyof typeof NEEDS;

export function ConnectPage() {
  const [me = '', isOperator, mayOperate] = [useSession()?.username, useIsOperator(), useMayOperate()];
  const [typed, setTyped] = useState<Login>({
    username: !isOperator && hasOwnPassword(me) ? me : 'reader',
    password: '',
  });
  const login = { ...typed, password: typed.password || 'PASSWORD' };
  const needsTls = typed.username === 'operator' || (typed.username === me && mayOperate);
  const resource = useApi<ConnectView>('/api/connect');
  const data = needsTls && resource.data ? overTls(resource.data) : resource.data;
  return (
    <Page title="Connect" hint="Use the readings in your own programs and in Grafana.">
      <Loaded resource={{ ...resource, data }}>
        {(view) => (
          <div class="columns connect">
            <div>
              <Account login={typed} onChange={setTyped} command={view.commands?.addUser} />
              <Subscribe view={view} login={login} />
              <WebPages view={view} />
              {view.commands && (
                <Card title="Simulate devices" id="simulate" hint={<a href={ADD_DEVICE_URL}>Add a real device</a>}>
                  <div class="card-body">
                    <CodeBlock text={view.commands.sim} label="the simulator's command" />
                    <p class="hint">
                      Run it where you started Lattice
                      {view.commands.sim.endsWith(' DIR') && ', with its data folder as DIR'}. The devices stay, marked
                      as simulated.
                    </p>
                  </div>
                </Card>
              )}
            </div>
            <Grafana view={view} login={login} />
          </div>
        )}
      </Loaded>
      {!useIsScoped() && <Clients />}
    </Page>
  );
}

function Account({
  login,
  onChange,
  command,
}: {
  login: Login;
  onChange: (login: Login) => void;
  command: string | undefined;
}) {
  const isLink = useSession()?.username === LINK_USER;
  const [name, setName] = useState<string>();
  const [created, setCreated] = useState<string>();
  const create = async (username: string): Promise<void> => {
    const { password } = await gateway(USERS.add, { body: { username, role: 'reader' } });
    onChange({ username, password });
    setCreated(username);
  };
  const button = (
    <button type="button" class="quiet" onClick={() => setName('')}>
      New account
    </button>
  );
  return (
    <Card title="Read-only account" id="login" actions={command && !isLink && button}>
      <div class="card-body">
        <div class="connect-login">
          <TextField label="Username" value={login.username} onInput={(username) => onChange({ ...login, username })} />
          <TextField label="Password" value={login.password} onInput={(password) => onChange({ ...login, password })} />
        </div>
        <p class="hint" role="status">
          {created === login.username
            ? 'Copy the password now. It is not shown again.'
            : 'These only fill in the lines on this page.'}
          {command && login.username === 'reader' && ' For the password of reader, run: lattice credentials'}
          {isLink && ' The login link cannot add an account. For a new one, run:'}
        </p>
        {isLink && command && <CodeBlock text={command} label="the command that adds an account" />}
      </div>
      {name !== undefined && (
        <FormDialog
          title="New read-only account"
          submitLabel="Create"
          onSubmit={() => create(name)}
          onClose={() => setName(undefined)}
        >
          <TextField label="Name" name="username" placeholder="grafana" required value={name} onInput={setName} />
        </FormDialog>
      )}
    </Card>
  );
}

function Subscribe({ view: { brokers, topic, ca, isLoopback }, login }: { view: ConnectView; login: Login }) {
  const [chosen, setUrl] = useState('');
  const url = brokers.includes(chosen) ? chosen : (brokers[0] ?? '');
  const [program, setProgram] = useState<Program>('mosquitto_sub');
  const programs = (Object.keys(NEEDS) as Program[]).map((each) => [each, each] as const);
  const hint = isLoopback
    ? 'Without --listen 0.0.0.0, Lattice accepts only programs on its own machine.'
    : 'Each address has the whole site. Only mqtts:// is encrypted.';
  return (
    <Card title="Subscribe over MQTT" id="subscribe">
      <div class="card-body">
        <SelectField
          label="Address"
          hint={hint}
          value={url}
          options={brokers.map((each) => [each, each])}
          onChange={setUrl}
        />
        <Segmented label="Program" value={program} options={programs} onChange={setProgram} />
        <CodeBlock text={snippetsOf(url, topic, login)[program]} label={`the lines for ${program}`} />
        <p class="hint">{NEEDS[program]}</p>
        {ca && url.startsWith('mqtts:') && (
          <p>
            First save{' '}
            <a href={`data:application/x-pem-file,${encodeURIComponent(ca)}`} download="ca.pem">
              ca.pem
            </a>{' '}
            in the folder where you run it.
          </p>
        )}
      </div>
    </Card>
  );
}

function WebPages({ view: { webSocket, topic, api } }: { view: ConnectView }) {
  return (
    <Card title="Web pages" id="web">
      <div class="card-body">
        <CopyFields
          fields={{ ...(webSocket && { WebSocket: webSocket }), Topic: topic, ...(api && { 'HTTP API': api }) }}
        />
        <p class="hint">
          A page subscribes with MQTT over WebSocket. To read history from the HTTP API, its address must be among the
          allowed origins, under Settings.
        </p>
      </div>
    </Card>
  );
}
