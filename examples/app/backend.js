// The app's whole back-end: it checks a password and signs a token.
import { readFileSync } from 'node:fs';
import express from 'express';
import jwt from 'jsonwebtoken';

const key = readFileSync('app.key', 'utf8').trim();
const passwords = new Map([['anna', 'apple'], ['ben', 'banana'], ['chen', 'cherry']]); // Replace this with your accounts.
const app = express().use(express.json());

app.post('/login', ({ body: { uid, password } = {} }, response) => {
  if (!password || passwords.get(uid) !== password) return response.sendStatus(401);
  response.json({ token: jwt.sign({}, key, { subject: uid, audience: 'chat', expiresIn: '12h' }) });
});

app.listen(3000, '127.0.0.1', (error) => console.log(error ?? 'back-end on 127.0.0.1:3000'));
