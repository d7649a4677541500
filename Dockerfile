# No image has been built from this file; `npm run check:deb` runs its steps in a Debian root. See docs/install.md.
FROM node:26-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --ignore-scripts && npm pack && npm install --global --prefix /opt/lattice ./lattice-mesh-*.tgz

FROM node:26-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates openssh-client rclone && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/lattice /opt/lattice
# The recovery key that `lattice backup` saves in the configuration folder must outlive the container.
ENV PATH=/opt/lattice/bin:$PATH XDG_CONFIG_HOME=/data/.config
RUN install -d -o node -g node /data
USER node
# The data folder is /data/.lattice, where `docker exec CONTAINER lattice ...` finds it by default.
WORKDIR /data
VOLUME /data
# MQTT, MQTT over TLS, console, store, node API. OTA downloads and the time service need --network host.
EXPOSE 1883 8883 8080 8086 7443
# Healthy while the site responds. `status` exits with 1 for findings that a restart would not fix, such as a rejected reading.
HEALTHCHECK --interval=60s --timeout=30s --start-period=120s CMD lattice status || [ $? -eq 1 ]
ENTRYPOINT ["lattice"]
CMD ["serve", "--listen", "0.0.0.0"]
