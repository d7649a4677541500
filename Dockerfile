# NOT BUILT OR TESTED: the project's CI has no Docker engine. See docs/install.md.
FROM node:24-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --ignore-scripts && npm pack && npm install --global --prefix /opt/lattice ./lattice-mesh-*.tgz

FROM node:24-bookworm-slim
COPY --from=build /opt/lattice /opt/lattice
ENV PATH=/opt/lattice/bin:$PATH
RUN install -d -o node -g node /data
USER node
# The data folder is /data/.lattice, where `docker exec CONTAINER lattice ...` finds it by default.
WORKDIR /data
VOLUME /data
# MQTT, console, store. OTA downloads and the time service need --network host.
EXPOSE 1883 1884 8080 8086
ENTRYPOINT ["lattice"]
CMD ["up", "--listen", "0.0.0.0"]
