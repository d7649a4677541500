import { render } from 'preact';
import { WALL_PATH } from '../model/boards.ts';
import { App } from './app.tsx';
import { pagePath, rebaseLinks } from './base.ts';
import { Wall } from './pages/boards/wall.tsx';

rebaseLinks();
render(pagePath() === WALL_PATH ? <Wall /> : <App />, document.getElementById('app')!);
