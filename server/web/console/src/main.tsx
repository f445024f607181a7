import { QueryClientProvider } from '@tanstack/react-query';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { Router } from 'wouter';
import { queries } from './lib/api';
import { App } from './shell/App';
import './styles/base.css';
import './styles/shell.css';
import './styles/components.css';
import './styles/pages.css';

createRoot(document.getElementById('root')!).render(
  <StrictMode>
    <QueryClientProvider client={queries}>
      <Router base="/web">
        <App />
      </Router>
    </QueryClientProvider>
  </StrictMode>,
);
