# Any image with Python works as the base, also one that `kajitori image load` has loaded.
ARG BASE=python:3.15-slim
FROM $BASE
COPY server.py /app/server.py
USER 1000:1000
STOPSIGNAL SIGINT
ENTRYPOINT ["python3", "/app/server.py"]
