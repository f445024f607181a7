import { MoonIcon, SunIcon } from '@heroicons/react/24/outline';
import type { ReactNode } from 'react';
import { language, t, theme } from '../lib/preferences';

export function Brand(): ReactNode {
  return (
    <div className="brand">
      <img src="/web/favicon.svg" alt="" />
      <strong>wkim</strong>
      <span className="dim">{t('Console', '控制台')}</span>
    </div>
  );
}

export function Preferences(): ReactNode {
  const dark = theme.get() === 'dark';
  const label = dark ? t('Light theme', '浅色主题') : t('Dark theme', '深色主题');
  return (
    <>
      <button
        className="quiet"
        lang={t('zh-CN', 'en')}
        onClick={() => language.set(language.get() === 'en' ? 'zh' : 'en')}
      >
        {t('中文', 'English')}
      </button>
      <button className="quiet" aria-label={label} title={label} onClick={() => theme.set(dark ? 'light' : 'dark')}>
        {dark ? <SunIcon /> : <MoonIcon />}
      </button>
    </>
  );
}
