FROM node:26-alpine
WORKDIR /app
RUN npm install pg@8
COPY server.js .
USER 1000:1000
CMD ["node", "server.js"]
