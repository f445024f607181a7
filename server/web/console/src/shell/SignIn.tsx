import { useMutation } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { t } from '../lib/preferences';
import { session, type Session } from '../lib/session';
import { Failure } from '../ui/feedback';
import { Field, submitted, type FormValues } from '../ui/forms';
import { Page } from '../ui/layout';
import { Brand, Preferences } from './common';

export function SignIn(): ReactNode {
  const signIn = useMutation({
    mutationFn: (values: FormValues) => post<Session>('/manager/login', values),
    onSuccess: session.set,
  });
  return (
    <main className="sign-in">
      <div className="row">
        <Brand />
        <span className="grow" />
        <Preferences />
      </div>
      <form className="card" onSubmit={(event) => signIn.mutate(submitted(event))}>
        <Page title={t('Sign in', '登录')} />
        <Field name="username" label={t('Account', '账号')} autoComplete="username" required autoFocus />
        <Field name="password" label={t('Password', '密码')} type="password" autoComplete="current-password" required />
        <Failure error={signIn.error} />
        <button className="primary" disabled={signIn.isPending}>
          {t('Sign in', '登录')}
        </button>
      </form>
      <p className="dim">
        {t(
          'Unless auth.users is configured, the password of admin is in <rootDir>/admin.password, and guest (password guest) can view the health of the cluster.',
          '未配置 auth.users 时，admin 的密码在 <rootDir>/admin.password 文件中；guest（密码 guest）可以查看集群状态。',
        )}
      </p>
    </main>
  );
}
