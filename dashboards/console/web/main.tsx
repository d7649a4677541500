import { render } from 'preact';
import { WALL_PATH } from '../model/boards.ts';
import { App } from './app.tsx';
import { Wall } from './pages/boards/wall.tsx';

render(location.pathname === WALL_PATH ? <Wall /> : <App />, document.getElementById('app')!);
